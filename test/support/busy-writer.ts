// The load of a busy primary: rows in a table that no consumer reads, at a given rate of WAL.

import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import { withClient } from './network/sql.ts';

/** In MB of WAL per second. */
export const busyWalRate = 5;

const insert = "INSERT INTO bulk SELECT repeat('x', 500) FROM generate_series(1, 100)";
const walBytesPerInsert = 56_500;
/** The table is truncated after so many, which keeps it below 60 MB for each writer. */
const insertsPerTruncation = 1_000;
/** After a stall, the writer makes up for at most this much time. A longer burst would be another workload. */
const longestCatchUpMs = 1_000;
const retryMs = 250;

export const bulkTable = 'CREATE TABLE IF NOT EXISTS bulk (body text)';

/** Writes to the table `bulk`, and reconnects after errors. */
export class BusyWriter {
  readonly #intervalMs: number;
  #inserts = 0;

  /** `walRate`: MB per second; 0 = as fast as one connection can. */
  constructor(walRate: number) {
    this.#intervalMs = walRate === 0 ? 0 : walBytesPerInsert / walRate / 1_000;
  }

  /** An estimate. Errors are expected in failovers, so only this shows whether there was a load. */
  get walBytes(): number {
    return this.#inserts * walBytesPerInsert;
  }

  /** `findPrimary`: null = no server accepts writes at the moment. */
  async keepWriting(findPrimary: () => pg.ClientConfig | null, stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      const primary = findPrimary();
      if (primary !== null) {
        const config = { ...primary, query_timeout: 5_000 };
        await withClient(config, (client) => this.#write(client, stop)).catch(() => undefined);
      }
      await delay(retryMs);
    }
  }

  async #write(client: pg.Client, stop: AbortSignal): Promise<void> {
    let dueMs = performance.now();
    while (!stop.aborted) {
      await client.query(insert);
      this.#inserts += 1;
      if (this.#inserts % insertsPerTruncation === 0) await client.query('TRUNCATE bulk');
      const nowMs = performance.now();
      dueMs = Math.max(dueMs + this.#intervalMs, nowMs - longestCatchUpMs);
      if (dueMs > nowMs) await delay(dueMs - nowMs);
    }
  }
}
