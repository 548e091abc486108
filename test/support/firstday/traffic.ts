import { expect } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { rowsThrough, type RowsThrough } from '../rows-through.ts';

export interface Traffic extends RowsThrough {
  /**
   * Runs `fault` at a moment when `standby` has every row. The standby is asynchronous, so at any other moment the loss of the
   * primary may also lose its last commit.
   */
  whenReplicatedTo(standby: PostgresServer, fault: () => Promise<unknown>): Promise<void>;
  stop(): Promise<void>;
}

/** An application and a consumer that has created its own slot, `cdc`, before slotkeeper is installed. */
export async function startTraffic(
  primary: PostgresServer,
  findPrimary: () => Promise<string | null>,
): Promise<Traffic> {
  await primary.query('create table orders (id bigint primary key)');
  await primary.query('create publication orders for table orders');
  await primary.query(`select pg_create_logical_replication_slot('cdc', 'pgoutput')`);
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 20, timeoutMs: 5_000 });
  const consumer = new Consumer({ findPrimary, slot: 'cdc', publication: 'orders', remembers: true });
  writer.start();
  consumer.start();
  await expect.poll(() => consumer.distinct, { timeout: 60_000 }).toBeGreaterThan(0);
  return {
    ...rowsThrough(writer, consumer),
    whenReplicatedTo: (standby, fault) =>
      writer.betweenRows(async () => {
        await standby.untilReplayed(primary);
        await fault();
      }),
    stop: async () => {
      await writer.stop();
      await consumer.stop();
    },
  };
}
