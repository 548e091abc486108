// Opens Unix sockets as another user, for a process that runs as root.
//
// The kernel records the effective uid during `connect`. Node.js can change that only for all threads at once, so a file operation
// in the thread pool would fail at that moment, or leave a file of the wrong owner. Waiting for an idle pool is no remedy: not
// every operation can be seen, and the pool may never be idle. So a child process has that uid, connects, and passes the socket back.

import { type ChildProcess, spawn } from 'node:child_process';
import { Socket } from 'node:net';
import process from 'node:process';

interface Reply {
  readonly id: number;
  readonly error?: { readonly message: string; readonly code?: string };
}

interface Request {
  readonly resolve: (socket: Socket) => void;
  readonly reject: (error: Error) => void;
}

/**
 * It is given as text, so that it also starts after the package was replaced. The socket is paused, so the child reads nothing
 * from it. Only the channel keeps the child alive, so it ends with its parent.
 */
const program = `
const { Socket } = require('node:net');
process.seteuid(Number(process.argv[1]));
process.title = 'slotkeeper connector';
process.on('message', ({ id, path }) => {
  const socket = new Socket().pause();
  socket.on('error', ({ message, code }) => process.send({ id, error: { message, code } }));
  socket.connect(path, () => process.send({ id }, socket));
});`;

/** The child starts with the first request, is replaced if it has ended, and ends with this process. */
export class OwnersConnector {
  readonly #uid: number;
  readonly #requests = new Map<number, Request>();
  #child: ChildProcess | null = null;
  #lastId = 0;

  constructor(uid: number) {
    this.#uid = uid;
  }

  /** Rejects with the `code` of the failed `connect`, or when `signal` is aborted. */
  open(path: string, signal: AbortSignal): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const child = (this.#child ??= this.#start());
      this.#lastId += 1;
      const id = this.#lastId;
      this.#requests.set(id, { resolve, reject });
      signal.addEventListener('abort', () => this.#take(id)?.reject(new Error('canceled')), { once: true });
      child.ref();
      // Without a channel the start has failed, and an error follows.
      if (child.connected) child.send({ id, path });
    });
  }

  /** The child keeps this process alive only while a request waits. */
  #take(id: number): Request | undefined {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    if (this.#requests.size === 0) this.#child?.unref();
    return request;
  }

  #start(): ChildProcess {
    // Detached, because a command may still need connections after a signal from its terminal.
    const child = spawn(process.execPath, ['--eval', program, String(this.#uid)], {
      cwd: '/',
      detached: true,
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    child.on('message', (reply, socket) => this.#settle(reply as Reply, socket));
    child.on('error', (error) => this.#lose(child, `failed: ${error.message}`));
    child.once('exit', () => this.#lose(child, 'has ended'));
    child.channel?.unref();
    return child;
  }

  #settle({ id, error }: Reply, socket: unknown): void {
    const request = this.#take(id);
    if (!(socket instanceof Socket))
      request?.reject(Object.assign(new Error(error?.message ?? 'the socket was closed'), { code: error?.code }));
    else if (request === undefined) socket.destroy();
    else request.resolve(socket);
  }

  /** The error has no `code`, because `ENOENT` would be taken for a server that is not running. */
  #lose(child: ChildProcess, how: string): void {
    if (this.#child !== child) return;
    this.#child = null;
    child.kill('SIGKILL');
    const error = new Error(`the process that connects as uid ${this.#uid} ${how}`);
    for (const { reject } of this.#requests.values()) reject(error);
    this.#requests.clear();
  }
}
