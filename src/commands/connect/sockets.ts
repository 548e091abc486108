import { connect, type Socket } from 'node:net';
import { describeError } from '../../base/errors.ts';
import type { HostPort } from '../../config/address.ts';
import { lookup } from '../../names/lookup.ts';

/** Half-open: when one direction ends, the other stays open. Keep-alive detects a host that has disappeared. */
export const socketOptions = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 10_000,
} as const;

/** The limit for a host that does not answer. The next attempt may already go to another server. */
const connectTimeoutMs = 3_000;

/** How much is kept for a waiting client. It first sends its startup message, which is small, and then waits for an answer. */
const mostHeldBytes = 65_536;

/** A client that is connected and has no server yet. What it sends meanwhile is kept for the server. */
export class Caller {
  readonly #socket: Socket;
  readonly #gone = new AbortController();
  #held: Buffer[] = [];

  constructor(socket: Socket) {
    this.#socket = socket;
    // Without a listener an error would end the process; the connection ends by it anyway.
    socket.on('error', () => undefined);
    // Reading starts at once. Otherwise nobody would notice that the client has disconnected.
    socket.on('data', this.#hold);
    socket.on('end', this.leave);
    socket.on('close', this.leave);
  }

  /** Aborted when the client has left or was sent away. */
  get gone(): AbortSignal {
    return this.#gone.signal;
  }

  readonly leave = (): void => {
    this.#socket.destroy();
    this.#gone.abort('over');
  };

  /** The socket as if nothing had been read from it. */
  release(): Socket {
    const socket = this.#socket;
    socket.pause();
    socket.off('data', this.#hold).off('end', this.leave).off('close', this.leave);
    if (this.#held.length > 0) socket.unshift(Buffer.concat(this.#held));
    this.#held = [];
    return socket;
  }

  readonly #hold = (chunk: Buffer): void => {
    this.#held.push(chunk);
    if (this.#held.reduce((sum, { length }) => sum + length, 0) >= mostHeldBytes) this.#socket.pause();
  };
}

/** A connection to the server, or why there is none. Given up after `mostMs`, or when one of the signals is aborted. */
export function reach(
  { host, port }: HostPort,
  mostMs: number,
  ...signals: readonly AbortSignal[]
): Promise<Socket | string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, lookup, ...socketOptions });
    const timeoutMs = Math.min(connectTimeoutMs, mostMs);
    const timer = setTimeout(() => giveUp(`no answer within ${Math.round(timeoutMs)} ms`), timeoutMs);
    const giveUp = (why: string): void => {
      socket.destroy();
      settle(why);
    };
    const stopped = (): void => giveUp('canceled');
    const settle = (result: Socket | string): void => {
      clearTimeout(timer);
      for (const signal of signals) signal.removeEventListener('abort', stopped);
      resolve(result);
    };
    for (const signal of signals) signal.addEventListener('abort', stopped, { once: true });
    socket.once('connect', () => settle(socket));
    // Stays: an error after the connection has ended would end the process otherwise.
    socket.on('error', (error) => settle(describeError(error)));
  });
}
