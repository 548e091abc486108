import pg from 'pg';
import { setTimeout as delay } from 'node:timers/promises';
import { activity } from '../sandbox/activity.ts';
import { WriteLog } from './write-log.ts';

export interface WriterOptions {
  /** The connection URL of the server that is the primary now; null = there is none at the moment. */
  readonly findPrimary: () => Promise<string | null>;
  readonly table: string;
  readonly rowsPerSecond: number;
  /** The number of the first row; 1 by default. */
  readonly firstRow?: number;
  /** After so long without an answer it looks for the primary again; it waits as long as it takes by default. */
  readonly timeoutMs?: number;
}

/**
 * Writes numbered rows at a steady rate to whichever server is the primary. A row counts as acknowledged when its COMMIT
 * has returned; one whose fate is unknown, because the connection broke, is left behind and never counted.
 */
export class Writer {
  readonly #options: WriterOptions;
  readonly #acknowledged = new Map<number, number>();
  readonly #connections: { readonly openedAtMs: number; firstAckMs: number | null }[] = [];
  readonly #log: WriteLog;
  #next: number;
  readonly #stop = new AbortController();
  #done: Promise<void> = Promise.resolve();
  #busy: Promise<unknown> = Promise.resolve();

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#log = new WriteLog(options.table);
    this.#next = options.firstRow ?? 1;
  }

  start(): void {
    activity.emit('writer', this.#log);
    this.#done = this.#run();
  }

  async stop(): Promise<void> {
    this.#log.stoppedAtMs ??= performance.now();
    this.#stop.abort();
    await this.#done;
  }

  /** Runs `action` after the current row is finished. The next row waits for it. */
  betweenRows<T>(action: () => Promise<T>): Promise<T> {
    const result = this.#busy.then(action);
    this.#busy = result.catch(() => undefined);
    return result;
  }

  /** The last row that may have been committed by now, although it may not be acknowledged yet. */
  get lastBegun(): number {
    return this.#next - 1;
  }

  /** Row number → when its COMMIT returned, monotonic milliseconds. */
  get acknowledged(): ReadonlyMap<number, number> {
    return this.#acknowledged;
  }

  /**
   * When the first row was acknowledged on a connection that was opened after a moment, monotonic milliseconds; undefined =
   * none yet. A server that was killed at that moment can answer on older connections only, so this row is another's.
   */
  firstOnNewConnection(sinceMs: number): number | undefined {
    const times = this.#connections
      .filter(({ openedAtMs }) => openedAtMs >= sinceMs)
      .map(({ firstAckMs }) => firstAckMs);
    return times.find((atMs) => atMs !== null);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const url = await this.#options.findPrimary().catch(() => null);
      if (url !== null) await this.#writeTo(url, signal);
      await delay(50);
    }
  }

  async #writeTo(url: string, signal: AbortSignal): Promise<void> {
    const client = new pg.Client({
      connectionString: url,
      connectionTimeoutMillis: 2_000,
      application_name: 'demo-writer',
      ...(this.#options.timeoutMs === undefined ? {} : { query_timeout: this.#options.timeoutMs }),
    });
    client.on('error', () => undefined);
    const connection = { openedAtMs: performance.now(), firstAckMs: null as number | null };
    this.#connections.push(connection);
    try {
      await client.connect();
      while (!signal.aborted) {
        const row = this.#next;
        this.#next += 1;
        this.#log.acknowledge(client, [await this.betweenRows(() => this.#log.insert(client, row))]);
        const atMs = performance.now();
        connection.firstAckMs ??= atMs;
        this.#acknowledged.set(row, atMs);
        await delay(1_000 / this.#options.rowsPerSecond);
      }
    } catch {
      // The server is gone or not the primary any more: look for the one that is.
    } finally {
      await client.end().catch(() => undefined);
    }
  }
}

/** The longest time without an acknowledged row among those acknowledged from a moment on, the one before it included. */
export function longestGapMs(acknowledged: ReadonlyMap<number, number>, fromMs: number): number {
  const times = [...acknowledged.values()].sort((a, b) => a - b);
  let longest = 0;
  for (const [index, atMs] of times.entries()) {
    if (atMs >= fromMs && index > 0) longest = Math.max(longest, atMs - (times[index - 1] ?? atMs));
  }
  return longest;
}
