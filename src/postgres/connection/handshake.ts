import type { EventEmitter } from 'node:events';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';

/** The protocol level of a client of `pg`. It emits an event for each message from the server. */
export type Wire = EventEmitter & { readonly stream: Duplex };

/** How far a connection attempt has got. `tls_request`: the server has not agreed to TLS. */
export type Stage = 'socket' | 'tls_request' | 'tls_handshake' | 'authentication' | 'session';

export function watchStages(wire: Wire, transport: 'tls' | 'plain', reach: (stage: Stage) => void): void {
  wire.once('connect', () => reach(transport === 'tls' ? 'tls_request' : 'authentication'));
  wire.once('sslconnect', () => {
    reach('tls_handshake');
    wire.stream.once('secureConnect', () => reach('authentication'));
  });
  wire.once('authenticationOk', () => reach('session'));
}

/** `channel_binding=require`, which `pg` lacks. Any other authentication ends the connection before a password is sent. */
export function requireChannelBinding(wire: Wire): void {
  let isBound = false;
  const refuse = (): void => {
    wire.emit(
      'error',
      new Error('channel_binding is require, but the server does not use SCRAM-SHA-256-PLUS over SSL'),
    );
    wire.stream.destroy();
  };
  wire.prependListener('authenticationCleartextPassword', refuse);
  wire.prependListener('authenticationMD5Password', refuse);
  wire.prependListener('authenticationSASL', ({ mechanisms }: { readonly mechanisms: readonly string[] }) => {
    if (!(wire.stream instanceof TLSSocket) || !mechanisms.includes('SCRAM-SHA-256-PLUS')) refuse();
  });
  // `pg` verifies the server's signature in this message, and fails the attempt if it is wrong.
  wire.once('authenticationSASLFinal', () => (isBound = true));
  wire.prependOnceListener('readyForQuery', () => {
    if (!isBound) refuse();
  });
}
