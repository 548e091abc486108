import { LogicalReplicationService, PgoutputPlugin, type Pgoutput } from 'pg-logical-replication';
import { setTimeout as delay } from 'node:timers/promises';
import { activity } from '../sandbox/activity.ts';

export interface ConsumerOptions {
  readonly slot: string;
  readonly publication: string;
  /** The connection URL of the server that is the primary now; null = there is none at the moment. */
  readonly findPrimary: () => Promise<string | null>;
  /** After so long without a word from the server it looks for the primary again; never by default. */
  readonly timeoutMs?: number;
  /** It goes on from the last position that it has confirmed, as subscriptions and Debezium do; by default from the slot's. */
  readonly remembers?: boolean;
  /** Told of every row that arrives, also when it arrives again. */
  readonly onRow?: (row: number, values: Readonly<Record<string, unknown>>) => void;
}

/**
 * A change-data-capture consumer as many people have one: stores each numbered row it gets, then confirms the position.
 * When its connection breaks it asks where the primary is and goes on from the slot there. Unless it is asked to, it never
 * remembers a position itself: what it misses or gets twice is the slot's doing.
 */
export class Consumer {
  readonly #options: ConsumerOptions;
  readonly #times = new Map<number, number>();
  readonly #tables = new Set<string>();
  #received = 0;
  #service: LogicalReplicationService | null = null;
  #confirmed: string | null = null;
  readonly #stop = new AbortController();
  #done: Promise<void> = Promise.resolve();
  /** When the consumer last began to stream, and from where; monotonic milliseconds. */
  streaming: { readonly url: string; readonly atMs: number } | null = null;
  firstStreamedAtMs: number | null = null;
  lastTrouble: string | null = null;

  constructor(options: ConsumerOptions) {
    this.#options = options;
  }

  start(): void {
    activity.emit('consumer', this);
    this.#done = this.#run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#service?.destroy().catch(() => undefined);
    await this.#done;
  }

  get slot(): string {
    return this.#options.slot;
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  /** Before its first row, the table is assumed to have the name of the publication. */
  reads(table: string): boolean {
    return this.#tables.size === 0 ? this.#options.publication === table : this.#tables.has(table);
  }

  /** Row numbers that have arrived, each once. */
  get rows(): ReadonlySet<number> {
    return new Set(this.#times.keys());
  }

  get distinct(): number {
    return this.#times.size;
  }

  get duplicated(): number {
    return this.#received - this.#times.size;
  }

  /** When a row arrived first; monotonic milliseconds. */
  arrivedAtMs(row: number): number | null {
    return this.#times.get(row) ?? null;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const url = await this.#options.findPrimary().catch(() => null);
      if (url !== null) await this.#consume(url, signal);
      this.streaming = null;
      await delay(50);
    }
  }

  /** Streams until the connection ends, for whatever reason. */
  async #consume(url: string, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const service = new LogicalReplicationService(
      { connectionString: url, connectionTimeoutMillis: 2_000, application_name: 'demo-consumer' },
      { acknowledge: { auto: false, timeoutSeconds: 0 } },
    );
    this.#service = service;
    service.on('start', () => {
      this.streaming = { url, atMs: performance.now() };
      this.firstStreamedAtMs ??= this.streaming.atMs;
      this.lastTrouble = null;
    });
    service.on('error', (error) => (this.lastTrouble = error.message));
    service.on('data', (_lsn: string, message: Pgoutput.Message) => {
      if (message.tag === 'relation') this.#tables.add(message.name);
      if (message.tag === 'insert') this.#store(message.new);
      if (message.tag !== 'commit' || message.commitEndLsn === null) return;
      this.#confirmed = message.commitEndLsn;
      void service.acknowledge(message.commitEndLsn);
    });
    // Between transactions everything that was sent is stored. A consumer that says nothing then is cut off after
    // wal_sender_timeout, and a primary that stops in order waits for it all that time.
    service.on('heartbeat', (lsn: string, _timestamp: number, mustRespond: boolean) => {
      if (mustRespond) void service.acknowledge(lsn);
    });
    const { publication, remembers = false } = this.#options;
    const from = remembers ? this.#confirmed : null;
    const plugin = new PgoutputPlugin({ protoVersion: 1, publicationNames: [publication] });
    // The package's own also sends the option `messages`, which PostgreSQL 13 does not know.
    plugin.start = (client, slot, lsn) =>
      client.query(
        `START_REPLICATION SLOT "${slot}" LOGICAL ${from ?? lsn} (proto_version '1', publication_names '${publication}')`,
      );
    const timer = this.#expectWords(service);
    await service.subscribe(plugin, this.#options.slot).catch((error: unknown) => {
      this.lastTrouble = error instanceof Error ? error.message : 'unknown error';
    });
    clearTimeout(timer);
    await service.destroy().catch(() => undefined);
  }

  /** Ends a stream on which nothing arrives any more, as `wal_receiver_timeout` does for a standby. */
  #expectWords(service: LogicalReplicationService): NodeJS.Timeout | undefined {
    const { timeoutMs } = this.#options;
    if (timeoutMs === undefined) return undefined;
    const timer = setTimeout(() => void service.destroy().catch(() => undefined), timeoutMs);
    const putOff = (): void => void timer.refresh();
    service.on('start', putOff).on('data', putOff).on('heartbeat', putOff);
    return timer;
  }

  #store(values: Readonly<Record<string, unknown>>): void {
    const row = Number(values['id']);
    this.#received += 1;
    if (!this.#times.has(row)) this.#times.set(row, performance.now());
    this.#options.onRow?.(row, values);
  }
}
