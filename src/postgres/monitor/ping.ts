import { connect, type Socket } from 'node:net';
import { lookup } from '../../names/lookup.ts';
import { triggerOptions, triggerWayOf } from '../connection/event-triggers.ts';
import { socketFile } from '../connection/local-sockets.ts';
import type { Address } from '../settings.ts';
import { sqlstate } from '../connection/sqlstate.ts';

/** `rejecting`: the server is starting or stopping. */
export type PingAnswer = 'accepting' | 'rejecting' | 'none';

const protocolVersion = 3 << 16;

/** Like pg_isready: sends a startup message and reads the first reply. It needs no password, no certificate and no file. */
export async function ping(address: Address, user: string, timeoutMs: number): Promise<PingAnswer> {
  const answer = await pingOrMute(address, user, timeoutMs);
  return answer === 'mute' ? 'none' : answer;
}

/** The same. `mute`: the connection was accepted, and stayed open without a reply. */
export function pingOrMute(address: Address, user: string, timeoutMs: number): Promise<PingAnswer | 'mute'> {
  // With `trust` or `peer` the server completes the login before it replies.
  const options = triggerOptions(triggerWayOf(address, user));
  const forTriggers = options === '' ? '' : `options\0${options}\0`;
  const parameters = `user\0${user}\0database\0${address.database}\0${forTriggers}\0`;
  const packet = Buffer.concat([Buffer.alloc(8), Buffer.from(parameters)]);
  packet.writeInt32BE(packet.length, 0);
  packet.writeInt32BE(protocolVersion, 4);
  return new Promise((resolve) => {
    const socket = socketTo(address);
    let isHeldOpen = false;
    const timer = setTimeout(() => {
      isHeldOpen = !socket.pending;
      socket.destroy();
    }, timeoutMs);
    let reply = '';
    socket.on('data', (chunk: Buffer) => {
      reply += chunk.toString('latin1');
      // After an error the server closes the connection itself.
      if (!reply.startsWith('E')) socket.destroy();
    });
    socket.on('close', () => {
      clearTimeout(timer);
      if (reply.includes(`\0C${sqlstate.cannotConnectNow}\0`)) resolve('rejecting');
      else if (/^[RE]/.test(reply)) resolve('accepting');
      else resolve(isHeldOpen ? 'mute' : 'none');
    });
    socket.write(packet);
  });
}

/**
 * Opens a connection and sends nothing, which PostgreSQL 12 and later do not log as an error. The socket is destroyed when
 * the postmaster has accepted and closed it, or when it fails.
 */
export function knock(address: Address): Socket {
  return socketTo(address).unref().resume().end();
}

function socketTo({ host, port }: Address): Socket {
  const socket = host.startsWith('/') ? connect(socketFile({ folder: host, port })) : connect({ port, host, lookup });
  // `close` follows every error.
  return socket.on('error', () => undefined);
}
