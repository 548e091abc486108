import { statSync } from 'node:fs';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { socketFile } from './local-sockets.ts';
import { OwnersConnector } from './owners-connector.ts';
import type { Address } from '../settings.ts';

/** The uid of the server's user, if the agent runs as root and connects through the server's Unix socket; else null. */
export function ownerForRoot({ host, port }: Address): number | null {
  if (!host.startsWith('/') || process.geteuid?.() !== 0) return null;
  try {
    // Not in the thread pool, which a hung disk may occupy.
    const { uid } = statSync(socketFile({ folder: host, port }));
    return uid === 0 ? null : uid;
  } catch {
    // The connection attempt reports it.
    return null;
  }
}

const connectors = new Map<number, OwnersConnector>();

function connectorFor(uid: number): OwnersConnector {
  const connector = connectors.get(uid) ?? new OwnersConnector(uid);
  connectors.set(uid, connector);
  return connector;
}

type Done = (error?: Error | null) => void;

/**
 * A Unix socket that root opens as another user. With `peer` authentication, the default of most packages, PostgreSQL
 * accepts its own user and not root. `pg` needs its stream before the socket exists, so this one stands in for it.
 */
export class OwnersSocket extends Duplex {
  readonly #uid: number;
  readonly #closed = new AbortController();
  #socket: Socket | null = null;

  constructor(uid: number) {
    super({ allowHalfOpen: false });
    this.#uid = uid;
  }

  connect(path: string): this {
    connectorFor(this.#uid)
      .open(path, this.#closed.signal)
      .then(
        (socket) => this.#adopt(socket),
        (error: unknown) => this.destroy(error as Error),
      );
    return this;
  }

  /** `pg` sets this option of TCP on every stream. */
  setNoDelay(): this {
    return this;
  }

  /** Likewise. */
  setKeepAlive(): this {
    return this;
  }

  override _read(): void {
    this.#socket?.resume();
  }

  override _write(chunk: Buffer, _: BufferEncoding, done: Done): void {
    if (this.#socket === null) done(new Error('the socket is not connected'));
    else this.#socket.write(chunk, done);
  }

  /** `pg` corks the messages of a statement, so that they are sent at once. */
  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: Done): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), 'binary', done);
  }

  override _final(done: Done): void {
    if (this.#socket === null) this.destroy();
    else this.#socket.end();
    done();
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#closed.abort();
    this.#socket?.destroy();
    done(error);
  }

  #adopt(socket: Socket): void {
    if (this.destroyed) {
      socket.destroy();
      return;
    }
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      if (!this.push(chunk)) socket.pause();
    });
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => this.destroy(error));
    this.emit('connect');
  }
}
