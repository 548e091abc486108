import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { pause } from '../../base/waiting.ts';
import { formatAddress, type HostPort } from '../../config/address.ts';
import { ping } from '../../postgres/monitor/ping.ts';
import { type Destination, type Direction, isSame, type TargetRole } from './direction.ts';
import { Caller, reach, socketOptions } from './sockets.ts';

/** One line of the log. */
export type Say = (level: 'debug' | 'info' | 'warn', text: string, fields?: Readonly<Record<string, unknown>>) => void;

export interface ForwarderOptions {
  readonly listen: HostPort;
  readonly purpose: TargetRole;
  /** How long a connection waits for a destination. */
  readonly waitMs: number;
  readonly clock: Clock;
  readonly say: Say;
}

/** Forwards the connections of one port to the servers that `direct` names. */
export interface Forwarder {
  /** The address on which it listens. */
  readonly address: HostPort;
  /** From now on new connections go there, and open ones that may not stay are closed. */
  direct(direction: Direction): void;
  /** Takes no more connections, and closes those that there are. */
  close(): Promise<void>;
}

/** Waiting connections cost memory and a file descriptor each: more than these are refused at once. */
const mostWaiting = 1_000;
/** The pause before a server that refused a connection is tried again: PostgreSQL usually starts within a second. */
const retryMs = 200;

/** How long a shutdown may wait for an open connection before waiting ones are closed. A switchover is over sooner. */
const shutdownGraceMs = 1_000;
const pingMs = 1_000;

interface Link {
  readonly client: Socket;
  readonly server: Socket;
  readonly to: Destination;
}

/** Starts to listen. Rejects when it cannot. */
export async function openForwarder(options: ForwarderOptions): Promise<Forwarder> {
  const server = createServer(socketOptions);
  const { host, port } = options.listen;
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error) => {
      reject(new Error(`cannot listen on ${formatAddress(options.listen)}: ${describeError(error)}`, { cause: error }));
    });
    server.listen({ port, ...(host === '*' ? {} : { host }) }, resolve);
  });
  return new Forwarding(server, options);
}

class Forwarding implements Forwarder {
  readonly address: HostPort;
  readonly #server: Server;
  readonly #options: ForwarderOptions;
  readonly #links = new Set<Link>();
  readonly #waiting = new Set<Caller>();
  #direction: Direction = { to: [], stays: () => true, why: 'the state of the cluster is not known yet' };
  /** Aborted when the direction changes. */
  #change = new AbortController();
  #turn = 0;
  /** Connections closed since the last change, because they had waited too long, or because too many waited. */
  #turnedAway = 0;
  /** The last question whether a server with an open connection is shutting down. */
  #asked: { readonly atMs: number; readonly isStopping: Promise<boolean> } | null = null;
  /** When there last was a destination. */
  #directedAtMs = -Infinity;

  constructor(server: Server, options: ForwarderOptions) {
    this.#server = server;
    this.#options = options;
    const { port } = server.address() as AddressInfo;
    this.address = { host: options.listen.host, port };
    server.on('connection', (client) => void this.#serve(new Caller(client)));
    // For example, too many files are open: this connection is lost, the others continue.
    server.on('error', (error) => options.say('warn', `could not accept a connection: ${describeError(error)}`));
  }

  direct(direction: Direction): void {
    const before = this.#direction;
    this.#direction = direction;
    const isNew = before.why !== direction.why || !sameList(before.to, direction.to);
    const cut = [...this.#links].filter(({ to }) => !direction.stays(to));
    for (const { client, server } of cut) {
      client.destroy();
      server.destroy();
    }
    if (cut.length > 0) {
      const members = [...new Set(cut.map(({ to }) => to.member))].join(', ');
      this.#options.say('info', `closed ${count(cut.length)} to ${members}`, { listen: formatAddress(this.address) });
    }
    if (!isNew) return;
    this.#tell();
    this.#turnedAway = 0;
    if (before.to.length > 0) this.#directedAtMs = this.#options.clock.monotonicMs();
    this.#change.abort('over');
    this.#change = new AbortController();
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    const open = this.#links.size + this.#waiting.size;
    for (const { client, server } of this.#links) {
      client.destroy();
      server.destroy();
    }
    for (const caller of this.#waiting) caller.leave();
    if (open > 0) this.#options.say('info', `closed ${count(open)}: slotkeeper connect is shutting down`);
    await closed;
  }

  #tell(): void {
    const { to, why } = this.#direction;
    const { say, purpose, waitMs } = this.#options;
    const fields = {
      listen: formatAddress(this.address),
      ...(this.#waiting.size === 0 ? {} : { waiting: this.#waiting.size }),
      ...(this.#turnedAway === 0 ? {} : { turned_away: this.#turnedAway }),
    };
    const places = to.map((one) => `${one.member} (${formatAddress(one)})`).join(', ');
    if (why === null) say('info', `routing connections to the ${purpose} ${places}`, fields);
    else say('warn', `new connections wait for up to ${Math.round(waitMs / 1_000)} s: ${why}`, fields);
  }

  /** Connects one client to its server, or disconnects it when its time is up. Never rejects. */
  async #serve(caller: Caller): Promise<void> {
    const { clock, waitMs } = this.#options;
    if (this.#waiting.size >= mostWaiting) {
      caller.leave();
      this.#turnAway(`more than ${mostWaiting} connections are waiting`);
      return;
    }
    this.#waiting.add(caller);
    const untilMs = clock.monotonicMs() + waitMs;
    let trouble: string | null = null;
    while (!caller.gone.aborted) {
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0) {
        caller.leave();
        this.#turnAway(trouble ?? this.#direction.why ?? 'it timed out waiting for a server');
        break;
      }
      const change = this.#change.signal;
      const to = this.#next();
      if (to === null) {
        const isLinked = this.#links.size > 0;
        if (isLinked && (await this.#holdsShutdown()) && !change.aborted) {
          caller.leave();
          this.#turnAway('the server is shutting down, and waits for another connection of this port');
        } else await pause(clock, isLinked ? Math.min(retryMs, leftMs) : leftMs, change, caller.gone);
        continue;
      }
      const reached = await reach(to, leftMs, change, caller.gone);
      if (typeof reached === 'string') {
        trouble = `${to.member} cannot be reached: ${reached}`;
        await pause(clock, Math.min(retryMs, leftMs), change, caller.gone);
      } else if (this.#direction.to.some((one) => isSame(one, to))) {
        this.#join(caller, reached, to);
        break;
      } else {
        reached.destroy();
      }
    }
    this.#waiting.delete(caller);
  }

  /**
   * Whether a server's shutdown waits for one of the open connections. PostgreSQL keeps a consumer's stream until the consumer
   * confirms everything or disconnects. Debezium disconnects only after a new connection has failed, so that one must not wait.
   */
  async #holdsShutdown(): Promise<boolean> {
    const { clock } = this.#options;
    const open = [...this.#links].find(({ server }) => !server.readableEnded);
    if (open === undefined || clock.monotonicMs() - this.#directedAtMs < shutdownGraceMs) return false;
    if (clock.monotonicMs() - (this.#asked?.atMs ?? -Infinity) >= pingMs) {
      const answer = ping({ ...open.to, database: 'postgres' }, 'slotkeeper_connect', pingMs);
      this.#asked = { atMs: clock.monotonicMs(), isStopping: answer.then((said) => said === 'rejecting') };
    }
    return (await this.#asked?.isStopping) === true;
  }

  /** The destination of the next connection: all destinations take turns. */
  #next(): Destination | null {
    const { to } = this.#direction;
    this.#turn += 1;
    return to[this.#turn % to.length] ?? null;
  }

  #join(caller: Caller, server: Socket, to: Destination): void {
    const client = caller.release();
    const link = { client, server, to };
    this.#links.add(link);
    let directions = 2;
    // When one direction ends, the other continues until its own end; an error ends both.
    const over = (error?: unknown): void => {
      directions -= 1;
      if (directions === 0 || error != null) this.#links.delete(link);
    };
    pipeline(client, server, over);
    pipeline(server, client, over);
  }

  /** The first one since the last change is logged as a warning. */
  #turnAway(why: string): void {
    this.#turnedAway += 1;
    const level = this.#turnedAway === 1 ? 'warn' : 'debug';
    this.#options.say(level, `a connection was closed: ${why}`, { listen: formatAddress(this.address) });
  }
}

function sameList(a: readonly Destination[], b: readonly Destination[]): boolean {
  return a.length === b.length && a.every((one, i) => b[i] !== undefined && isSame(one, b[i]));
}

function count(connections: number): string {
  return connections === 1 ? '1 connection' : `${connections} connections`;
}
