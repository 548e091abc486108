import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

/** Room for a few requests. */
const pieceBytes = 2_048;

/** How long a client may continue to send a refused request. */
const lingerMs = 5_000;

interface Waiting {
  readonly request: IncomingMessage;
  readonly answer: () => Promise<void>;
}

/**
 * A client's connection as the HTTP server sees it. Node's parser turns all its input into requests at once, and a
 * client can send thousands together. So the parser gets a small piece in each round of the event loop, and nothing
 * while a further request of this client waits.
 */
export class ClientConnection extends Duplex {
  readonly socket: Socket;
  readonly #waiting: Waiting[] = [];
  #wantsMore = false;
  #hasEnded = false;
  #isDiscarding = false;

  constructor(socket: Socket) {
    super({ readableHighWaterMark: pieceBytes });
    this.socket = socket;
    socket.on('readable', () => this.#feed());
    socket.on('end', () => {
      this.#hasEnded = true;
      this.#feed();
    });
    socket.on('timeout', () => this.emit('timeout'));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => this.destroy());
  }

  /** Answers requests in the order in which they came, one at a time: `answer` resolves when its client has the answer. */
  inTurn(request: IncomingMessage, answer: () => Promise<void>): void {
    this.#waiting.push({ request, answer });
    if (this.#waiting.length === 1) void this.#work();
  }

  /** The HTTP server calls this, as it does for a socket. */
  setTimeout(ms: number): this {
    this.socket.setTimeout(ms);
    return this;
  }

  /** The HTTP server calls this after the last answer, as it does for a socket. */
  destroySoon(): void {
    // The socket closes by itself when the client has ended its half, too.
    if (this.#isDiscarding) this.end();
    else if (this.writableFinished) this.destroy();
    else this.end(() => this.destroy());
  }

  /**
   * Discards the rest of a request that is answered early. Closing a socket with unread input resets it, and a client that is
   * still writing then gets a broken pipe instead of the answer.
   */
  discardInput(): void {
    this.#isDiscarding = true;
    const cut = setTimeout(() => this.destroy(), lingerMs);
    this.once('close', () => clearTimeout(cut));
    this.#feed();
  }

  async #work(): Promise<void> {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (!this.destroyed) await next.answer();
      this.#waiting.shift();
      this.#feed();
    }
  }

  #feed(): void {
    if (this.#isDiscarding) {
      while (this.socket.read() !== null);
      return;
    }
    if (!this.#wantsMore || this.destroyed || this.#waiting.length > 1) return;
    const { socket } = this;
    const piece = socket.read(Math.min(socket.readableLength, pieceBytes) || undefined) as Buffer | null;
    if (piece !== null) this.#pass(piece);
    // A client that has closed its half after a whole request still gets its answer.
    else if (this.#hasEnded && this.#waiting[0]?.request.complete !== true) this.#pass(null);
  }

  #pass(piece: Buffer | null): void {
    this.#wantsMore = false;
    setImmediate(() => {
      if (!this.destroyed) this.push(piece);
    });
  }

  override _read(): void {
    this.#wantsMore = true;
    this.#feed();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.socket.write(chunk, done);
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: (error?: Error | null) => void): void {
    this.socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.socket.end(done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.socket.destroy();
    done(error);
  }
}

/**
 * Limits the number of open connections to `most`. Beyond that, the address with the most connections loses its oldest
 * one. So a client that opens hundreds harms only itself, and the check of a load balancer still gets through.
 */
export function limitConnections(most: number): (socket: Socket) => void {
  const open = new Map<string, Set<Socket>>();
  let count = 0;
  return (socket) => {
    const network = networkOf(socket.remoteAddress ?? '');
    const neighbours = open.get(network) ?? new Set();
    open.set(network, neighbours.add(socket));
    count += 1;
    socket.once('close', () => {
      count -= 1;
      neighbours.delete(socket);
      if (neighbours.size === 0 && open.get(network) === neighbours) open.delete(network);
    });
    if (count <= most) return;
    const [crowd] = [...open.values()].sort((a, b) => b.size - a.size);
    const [oldest] = crowd ?? [];
    oldest?.destroy();
  };
}

/** An IPv4 address, or the half of an IPv6 address that names a network: a single machine can use every address in it. */
export function networkOf(address: string): string {
  const plain = address.replace(/^::ffff:(?=[0-9]+\.)/i, '');
  if (!plain.includes(':')) return plain;
  const groups = plain.startsWith('::') ? [] : (plain.split('::', 1)[0] ?? '').split(':');
  return [0, 1, 2, 3].map((place) => groups[place] ?? '0').join(':');
}
