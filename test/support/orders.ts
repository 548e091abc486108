// Load on a cluster: numbered rows in the table `orders`, and their consumers. Clients stop when the sandbox closes.

import { leaderName } from '../../src/domain/cluster.ts';
import { Consumer, type ConsumerOptions } from '../demo/consumer.ts';
import { Writer, type WriterOptions } from '../demo/writer.ts';
import type { SandboxCluster } from '../sandbox/cluster.ts';
import type { ClusterUnderTest } from './cluster.ts';
import { eventually } from './eventually.ts';
import { primaryByRest } from './managed-cluster.ts';

/** A client that gets no answer for this long gives up its connection, as with `tcp_user_timeout`. */
export const clientTimeoutMs = 5_000;

export const ordersSlot = { type: 'logical', database: 'postgres', plugin: 'pgoutput' } as const;

/** Creates the table and its publication `orders` on `primary`. Resolves once the first rows are acknowledged. */
export async function startWriter(
  cluster: ClusterUnderTest,
  primary: string,
  options: Partial<WriterOptions> = {},
): Promise<Writer> {
  const { server } = cluster.member(primary);
  await server.query('create table orders (id bigint primary key); create publication orders for table orders');
  const findPrimary = (): Promise<string | null> => primaryByRest(cluster);
  const writer = new Writer({
    findPrimary,
    table: 'orders',
    rowsPerSecond: 50,
    timeoutMs: clientTimeoutMs,
    ...options,
  });
  cluster.sandbox.atClose(() => writer.stop());
  writer.start();
  await untilMoreRows(writer, 50);
  return writer;
}

/** By default it reads the slot `orders`, and finds the primary as a load balancer does. */
export function startConsumer(cluster: ClusterUnderTest, options: Partial<ConsumerOptions> = {}): Consumer {
  const findPrimary = (): Promise<string | null> => primaryByRest(cluster);
  const consumer = new Consumer({ findPrimary, slot: 'orders', publication: 'orders', ...options });
  cluster.sandbox.atClose(() => consumer.stop());
  consumer.start();
  return consumer;
}

/** The limit leaves time for a failover by any manager. */
export async function untilMoreRows(writer: Writer, count: number): Promise<void> {
  const wanted = writer.acknowledged.size + count;
  await eventually(() => writer.acknowledged.size >= wanted, { what: `${count} more rows`, timeoutMs: 180_000 });
}

/** The rows on a member, by default on the leader. */
export async function rowsOn(cluster: SandboxCluster, name?: string): Promise<ReadonlySet<number>> {
  const { server } = cluster.member(name ?? leaderName(await cluster.read()) ?? 'that leads');
  const rows = await server.query<{ id: string }>('select id from orders');
  return new Set(rows.map(({ id }) => Number(id)));
}

export async function missingOnLeader(cluster: SandboxCluster, rows: Iterable<number>): Promise<readonly number[]> {
  const expected = [...rows];
  const kept = await rowsOn(cluster);
  return expected.filter((row) => !kept.has(row));
}
