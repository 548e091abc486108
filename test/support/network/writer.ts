import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import { parseLsn } from '../../../src/domain/lsn.ts';
import type { AcknowledgedRow, WritableRun } from '../verdict/evidence.ts';
import type { Member } from './hosts.ts';
import { withClient } from './sql.ts';

export interface Write extends AcknowledgedRow {
  /** `old` is a replaced host that has returned. */
  readonly server: Member | 'old';
  /** Changes when the server restarts, which a demotion requires. */
  readonly run: string;
  readonly requestedAtMs: number;
  readonly answeredAtMs: number;
}

/** It limits the resolution of a measured outage. */
export interface Pace {
  /** Between two rows, and between two polls of a standby. */
  readonly pauseMs: number;
  /** Before the next connection after an error. */
  readonly retryMs: number;
}

/** Inserts rows into every server that accepts them, regardless of which member is the leader. */
export class Writer {
  readonly writes: Write[] = [];
  readonly #pace: Pace;
  readonly #onNewRun: (write: Write) => void;
  #lastId = 0;
  #isStopped = false;

  constructor(pace: Pace, onNewRun: (write: Write) => void = () => undefined) {
    this.#pace = pace;
    this.#onNewRun = onNewRun;
  }

  /** The member whose server has just accepted a write. */
  get primary(): Member | undefined {
    const last = this.writes.at(-1);
    if (last === undefined || last.server === 'old') return undefined;
    return performance.now() - last.answeredAtMs < 1_500 ? last.server : undefined;
  }

  /** Ends the writing for good. */
  stop(): void {
    this.#isStopped = true;
  }

  async keepWriting(server: Write['server'], connectionString: string, stop: AbortSignal): Promise<void> {
    const write = async (client: pg.Client): Promise<void> => {
      while (!stop.aborted && !this.#isStopped) {
        const { rowCount } = await client.query('SELECT WHERE NOT pg_is_in_recovery()');
        if (rowCount === 1) await this.#insert(server, client);
        await delay(this.#pace.pauseMs);
      }
    };
    while (!stop.aborted && !this.#isStopped) {
      // A failed write is not acknowledged. The verdict measures the time without writes.
      await withClient({ connectionString, connectionTimeoutMillis: 3_000, query_timeout: 5_000 }, write).catch(() =>
        delay(this.#pace.retryMs),
      );
    }
  }

  async #insert(server: Write['server'], client: pg.Client): Promise<void> {
    const id = ++this.#lastId;
    const requestedAtMs = performance.now();
    const columns = 'pg_current_wal_insert_lsn() AS lsn, pg_postmaster_start_time()::text AS started';
    // READ WRITE overrides default_transaction_read_only, as some drivers do.
    const results = (await client.query(
      `BEGIN READ WRITE; INSERT INTO numbers VALUES (${id}) RETURNING ${columns}; COMMIT; SELECT ${columns}`,
    )) as unknown as readonly pg.QueryResult<{ lsn: string; started: string }>[];
    const [before, after] = results.flatMap(({ rows }) => rows);
    const commit = { from: parseLsn(before!.lsn)!, to: parseLsn(after!.lsn)! };
    const write = {
      id,
      commit,
      server,
      run: `${server} ${before!.started}`,
      requestedAtMs,
      answeredAtMs: performance.now(),
    };
    if (this.writes.at(-1)?.run !== write.run) this.#onNewRun(write);
    this.writes.push(write);
  }
}

export function runsOf(writes: readonly Write[]): WritableRun[] {
  const runs = new Map<string, WritableRun>();
  for (const { run, server, requestedAtMs, answeredAtMs } of writes) {
    runs.set(run, { server, firstAnsweredAtMs: answeredAtMs, ...runs.get(run), lastRequestedAtMs: requestedAtMs });
  }
  return [...runs.values()];
}
