// What a server really offers to clients. PostgreSQL only logs that it cannot bind an address, or cannot load its certificate
// in a reload, and `listen_addresses` and `ssl` then show values that are not in effect.

import { once } from 'node:events';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { connect } from 'node:net';
import { endianness } from 'node:os';
import { connect as connectTls } from 'node:tls';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import { sharesNetwork } from '../../../process/process-table.ts';

export interface Listeners {
  readonly isLoopbackOnly: boolean;
  /** Null = not asked. */
  readonly hasTls: boolean | null;
}

const listeningState = '0A';
const sslRequest = Buffer.from([0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f]);
const answerWithinMs = 5_000;

/** Null = the server's sockets are not visible to this process. */
export async function listenersOf(root: string, asksForTls: boolean): Promise<Listeners | null> {
  const [{ postmaster }, lock] = await Promise.all([findServer(root), readLockFile(root)]);
  if (postmaster === null || lock === null || !sharesNetwork(postmaster.pid)) return null;
  const tables = ['tcp', 'tcp6'].map((name) => readFile(`/proc/self/net/${name}`, 'utf8').catch(() => ''));
  const bound = boundIn((await Promise.all(tables)).join(''), lock.port, await socketsOf(postmaster.pid));
  const [first] = bound;
  if (first === undefined) return null;
  return {
    isLoopbackOnly: bound.every((address) => /^(127\.|(0:){7}1$)/.test(address)),
    hasTls: asksForTls ? await offersTls(first, lock.port) : null,
  };
}

/** The targets of a process's descriptors, such as `socket:[1234]`; null = they are not visible. */
async function socketsOf(pid: number): Promise<readonly string[] | null> {
  const folder = `/proc/${pid}/fd`;
  const names = await readdir(folder).catch(() => []);
  const targets = await Promise.all(names.map((name) => readlink(`${folder}/${name}`).catch(() => '')));
  return targets.some((target) => target !== '') ? targets : null;
}

/**
 * The addresses on which the server listens. A proxy can have the same port on another address. The kernel prints each address as 32-bit
 * words in the machine's byte order.
 */
function boundIn(table: string, port: number, own: readonly string[] | null): readonly string[] {
  const rows = table.matchAll(/^\s*\d+: (\w+):(\w+) \S+ (\w+)(?: +\S+){5} +(\d+)/gm);
  return [...rows].flatMap(([, hex = '', hexPort = '', state, inode = '']) => {
    if (state !== listeningState || Number.parseInt(hexPort, 16) !== port) return [];
    if (own?.includes(`socket:[${inode}]`) === false) return [];
    const bytes = Buffer.from(hex, 'hex');
    if (endianness() === 'LE') bytes.swap32();
    if (bytes.length === 4) return bytes.join('.');
    return Array.from({ length: 8 }, (_, at) => bytes.readUInt16BE(2 * at).toString(16)).join(':');
  });
}

async function offersTls(host: string, port: number): Promise<boolean> {
  const signal = AbortSignal.timeout(answerWithinMs);
  const socket = connect({ host, port }).on('error', () => undefined);
  try {
    socket.write(sslRequest);
    const answer = String((await once(socket, 'data', { signal }))[0]);
    if (answer === 'N') return false;
    if (answer !== 'S') throw new Error('the server did not answer a request for TLS');
    // The server would log a handshake that is broken off. Nothing is sent after it, so the certificate does not matter.
    const secure = connectTls({ socket, rejectUnauthorized: false }).on('error', () => undefined);
    await once(secure, 'secureConnect', { signal })
      .then(() => once(secure.resume().end(), 'close', { signal }))
      .catch(() => undefined);
    return true;
  } finally {
    socket.destroy();
  }
}
