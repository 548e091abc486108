// The writer and the consumer of a pair. The consumer has a role and a replication connection of its own.

import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../../src/base/errors.ts';
import { Consumer } from '../../demo/consumer.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { bulkTable, BusyWriter } from '../busy-writer.ts';
import { eventually } from '../eventually.ts';
import type { Pair } from './pair.ts';

export const database = 'shop';

/** The time between two rows, and between two attempts to connect. */
const pauseMs = 2_000;

export class Traffic {
  readonly #pair: Pair;
  readonly #received = new Set<number>();
  readonly #committedAtMs = new Map<number, number>();
  readonly #stop = new AbortController();
  #lastRow: number;
  #writer: Promise<void> = Promise.resolve();
  #consumer: Consumer | null = null;
  /** Why the writer's last insert failed; null = it did not. */
  writeError: string | null = null;

  constructor(pair: Pair, lastRow = 0) {
    this.#lastRow = lastRow;
    this.#pair = pair;
    pair.sandbox.atClose(async () => {
      // An insert may be waiting for a synchronous standby. It ends with the server.
      this.#stop.abort();
      await this.disconnect();
    });
  }

  get consumer(): Consumer | null {
    return this.#consumer;
  }

  /** A transaction is almost always open, as on a busy server. Otherwise decoding would never need a snapshot file. */
  startWriter(): void {
    const { signal } = this.#stop;
    this.#writer = (async () => {
      while (!signal.aborted) {
        this.writeError = await this.write(this.#pair.primary, pauseMs).then(() => null, describeError);
        if (this.writeError !== null) await delay(pauseMs, undefined, { signal }).catch(() => undefined);
      }
    })();
  }

  /** Adds so many MB of WAL per second until the writer stops. It uses another database, which the states do not change. */
  async startLoad(walRate: number): Promise<void> {
    const { primary } = this.#pair;
    await primary.query(bulkTable);
    const load = new BusyWriter(walRate);
    void load.keepWriting(() => ({ connectionString: primary.connUrl() }), this.#stop.signal);
    await eventually(() => load.walBytes > 0, { what: 'the load to begin' });
  }

  async stopWriter(): Promise<void> {
    this.#stop.abort();
    await this.#writer;
  }

  async write(server: PostgresServer, openMs = 0): Promise<void> {
    const row = (this.#lastRow += 1);
    await server.query(`insert into orders values (${row}); select pg_sleep(${openMs / 1_000})`, [], database);
    this.#committedAtMs.set(row, performance.now());
  }

  /** The consumer starts at the slot's position, and reconnects until `disconnect`. */
  connect({ host, port }: PostgresServer): Consumer {
    let attempts = 0;
    this.#consumer = new Consumer({
      slot: 'orders',
      publication: 'orders',
      onRow: (row) => this.#received.add(row),
      findPrimary: async () => {
        if ((attempts += 1) > 1) await delay(pauseMs);
        return `postgres://cdc:cdc@${host}:${port}/${database}`;
      },
    });
    this.#consumer.start();
    return this.#consumer;
  }

  async disconnect(): Promise<void> {
    await this.#consumer?.stop();
    this.#consumer = null;
  }

  /**
   * Disconnects the consumer and writes three WAL segments that its slot needs and the standby's recovery does not. The
   * rewrite of a catalog makes the slot depend on mapping files too.
   */
  async writeBacklog(): Promise<void> {
    const { primary, standby } = this.#pair;
    await this.disconnect();
    const isReleased = `select from pg_replication_slots where slot_name = 'orders' and not active`;
    await eventually(async () => (await primary.query(isReleased)).length > 0, { what: 'the consumer to leave' });
    // Decoding consults the mappings only for catalog rows that the decoded transaction itself has changed.
    const insert = `insert into orders values (${(this.#lastRow += 1)})`;
    await primary.query(`alter table orders add note text; ${insert}; alter table orders drop note`, [], database);
    await primary.query('vacuum full pg_attribute', [], database);
    for (let segment = 0; segment < 3; segment += 1) {
      if (segment > 0) await primary.query('select pg_switch_wal()');
      await primary.query(`select pg_logical_emit_message(true, 'filler', repeat('x', 65536))`);
      await this.write(primary);
    }
    await primary.query('checkpoint');
    await standby.untilReplayed(primary);
    await standby.query('checkpoint');
  }

  /** The oracle: the rows of the table that the consumer has not received. */
  async missingOn(server: PostgresServer): Promise<readonly number[]> {
    return (await rowsOn(server)).filter((row) => !this.hasReceived(row));
  }

  hasReceived(row: number): boolean {
    return this.#received.has(row);
  }

  /** The rows whose commits were acknowledged in this period of `performance.now()`. */
  committedBetween(fromMs: number, toMs: number): readonly number[] {
    return [...this.#committedAtMs].filter(([, atMs]) => atMs >= fromMs && atMs <= toMs).map(([row]) => row);
  }
}

export async function rowsOn(server: PostgresServer): Promise<readonly number[]> {
  return (await server.query<{ id: number }>('select id from orders', [], database)).map(({ id }) => id);
}
