// The writer, the consumer and the steps that the situations share. Nothing here depends on the contender.

import { Consumer } from '../../../demo/consumer.ts';
import { Writer } from '../../../demo/writer.ts';
import type { PostgresServer } from '../../../sandbox/postgres-server.ts';
import { eventually } from '../../../support/eventually.ts';
import { round, type Sample } from '../../../support/figures/statistics.ts';
import { untilCopied } from '../../usable-copies.ts';
import type { Comparison } from '../options.ts';
import { slot, type Site } from './site.ts';

/** The ranges of IDs: the steady writer starts at 1. */
export const firstRowAhead = 1_000_000;
const firstRowAfterFailover = 2_000_000;
/** Their WAL must exceed what the consumer was ahead, or the count of missed rows would be cut off. */
const rowsAfterFailover = 1_000;

export interface Failover {
  /** Rows on the new primary that the consumer never received. */
  readonly missing: number;
  /** Rows at the consumer that the new primary lacks. */
  readonly phantom: number;
  /** What reported missing rows. */
  readonly report: string | null;
}

export function secondsSince(fromMs: number): number {
  return round((performance.now() - fromMs) / 1_000, 3);
}

/** The check before a failover in PostgreSQL's manual, without `synced`, which only native copies have. */
export async function isUsableOn(server: PostgresServer): Promise<boolean> {
  const usable =
    'SELECT FROM pg_replication_slots WHERE slot_name = $1 AND NOT temporary AND invalidation_reason IS NULL';
  return (await server.query(usable, [slot])).length > 0;
}

export class Stage {
  readonly site: Site;
  readonly limits: Comparison;
  /** It resumes from its own position, as subscriptions and Debezium do. */
  readonly consumer: Consumer;
  #writer: Writer;
  #server: PostgresServer;
  #isOnline = false;

  constructor(site: Site, limits: Comparison) {
    this.site = site;
    this.limits = limits;
    this.#server = site.primary;
    this.#writer = new Writer({ findPrimary: () => this.#primaryUrl(), table: slot, rowsPerSecond: 10 });
    const findPrimary = (): Promise<string | null> => (this.#isOnline ? this.#primaryUrl() : Promise.resolve(null));
    this.consumer = new Consumer({ slot, publication: slot, remembers: true, findPrimary });
  }

  async #primaryUrl(): Promise<string | null> {
    const server = this.#server;
    return (await server.isInRecovery()) ? null : server.connUrl();
  }

  /** For a step of the setup: throws if it does not happen. */
  until<T>(what: string, ask: () => Promise<T> | T): Promise<Exclude<T, false | null | undefined>> {
    return eventually(ask, { what, timeoutMs: this.limits.longTimeoutSeconds * 1_000 });
  }

  /** For an outcome: resolves to null if it does not happen. */
  within<T>(seconds: number, ask: () => Promise<T> | T): Promise<Exclude<T, false | null | undefined> | null> {
    return eventually(ask, { what: 'an outcome', timeoutMs: seconds * 1_000, intervalMs: 100 }).catch(() => null);
  }

  /** Starts the consumer and the writer once the slot exists, so that every row is due at the consumer. */
  async start(): Promise<void> {
    const exists = 'SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn IS NOT NULL';
    await this.until('the slot', async () => (await this.site.primary.query(exists, [slot])).length > 0);
    this.connect();
    this.consumer.start();
    this.#writer.start();
  }

  async stop(): Promise<void> {
    // A commit may be waiting for a dead standby; it ends with the sandbox.
    void this.#writer.stop();
    await this.consumer.stop();
  }

  connect(): void {
    this.#isOnline = true;
  }

  async disconnect(): Promise<void> {
    this.#isOnline = false;
    const end = 'SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1 AND active';
    await this.until('the consumer to leave', async () => (await this.#server.query(end, [slot])).length === 0);
  }

  async untilStreaming(): Promise<void> {
    const streams = "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'";
    await this.until('the standby to stream', async () => (await this.site.standby.query(streams)).length > 0);
  }

  /** Resolves to the ID of the last of so many further rows. */
  async untilWritten(count: number): Promise<number> {
    const { acknowledged } = this.#writer;
    const index = acknowledged.size + count - 1;
    return this.until(`${count} more rows`, () => [...acknowledged.keys()][index]);
  }

  async untilConsumed(): Promise<void> {
    const row = await this.untilWritten(1);
    await this.until('the consumer to receive a new row', () => this.consumer.arrivedAtMs(row));
  }

  /** The seconds until the standby has a usable copy. */
  async timeToCopy(boundSeconds: number = this.limits.timeoutSeconds): Promise<Sample> {
    const fromMs = performance.now();
    return (await untilCopied(this.site, [slot], boundSeconds * 1_000, 100))
      ? secondsSince(fromMs)
      : { over: boundSeconds };
  }

  /** Stops the writer, and waits until the standby has every row. */
  async settle(): Promise<void> {
    await this.#writer.stop();
    await this.untilStreaming();
    await this.until('the standby to catch up', () =>
      this.site.standby.untilReplayed(this.site.primary).then(() => true),
    );
  }

  /** Kills the primary's host. The writer and the consumer use the standby as soon as it has been promoted. */
  async failOver(): Promise<Failover> {
    const { site, consumer } = this;
    await site.kill(site.primary);
    this.#server = site.standby;
    this.connect();
    const options = { findPrimary: () => this.#primaryUrl(), table: slot };
    this.#writer = new Writer({ ...options, rowsPerSecond: 1_000, firstRow: firstRowAfterFailover });
    this.#writer.start();
    await Promise.all([site.promote(), this.untilWritten(rowsAfterFailover)]);
    await this.#writer.stop();
    const last = firstRowAfterFailover + rowsAfterFailover - 1;
    // Rows arrive in order, so a later one proves that the missing ones will never arrive.
    this.#writer = new Writer({ ...options, rowsPerSecond: 10, firstRow: 2 * firstRowAfterFailover });
    this.#writer.start();
    const boundSeconds = this.limits.timeoutSeconds / 3;
    const hasResumed = await this.within(boundSeconds, () => [...consumer.rows].some((id) => id >= last));
    const rows = await site.standby.query<{ id: number }>(`SELECT id FROM ${slot} WHERE id <= $1`, [last]);
    const [kept, received] = [new Set(rows.map(({ id }) => id)), consumer.rows];
    const missing = [...kept].filter((id) => !received.has(id)).length;
    const phantom = [...received].filter((id) => id <= last && !kept.has(id)).length;
    if (missing === 0) return { missing, phantom, report: null };
    const report = await this.within(boundSeconds, () => this.#lossReport());
    if (hasResumed === null && report === null) throw new Error('the consumer neither resumed nor got an error');
    return { missing, phantom, report };
  }

  async #lossReport(): Promise<string | null> {
    const { consumer, site } = this;
    if (consumer.lastTrouble !== null) return `the consumer's error: ${consumer.lastTrouble}`;
    if (!(await isUsableOn(site.standby))) return 'pg_replication_slots has no usable slot';
    return (await site.monitor?.loss()) ?? null;
  }
}
