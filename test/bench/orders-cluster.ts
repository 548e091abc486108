// The cluster of the parts `failovers` and `cost`: three managed members, a table, and a slot for it.

import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { startCluster, type SandboxCluster } from '../sandbox/cluster.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { untilReady } from '../support/cluster-state.ts';
import { primaryByRest, untilWhole } from '../support/managed-cluster.ts';

export interface OrdersOptions {
  readonly major: number;
  readonly rowsPerSecond: number;
  readonly consulClients?: true;
  readonly dcs?: Readonly<Record<string, unknown>>;
}

/** The writer uses the member that answers 200 at `/primary`. Neither it nor the consumer is started. */
export async function startOrders(
  sandbox: Sandbox,
  { rowsPerSecond, dcs, ...options }: OrdersOptions,
): Promise<{ readonly cluster: SandboxCluster; readonly writer: Writer; readonly consumer: Consumer }> {
  const cluster = await startCluster(sandbox, {
    ...options,
    scope: 'bench',
    ha: 'manage',
    members: ['node1', 'node2', 'node3'].map((name) => ({ name, upstream: null })),
    dynamicConfig: { ...dcs, slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } },
  });
  for (const { agent } of cluster.members.values()) await agent.start();
  const { server } = cluster.member(await untilWhole(cluster));
  await server.query('CREATE TABLE orders (id bigint PRIMARY KEY); CREATE PUBLICATION bench FOR TABLE orders');
  const findPrimary = (): Promise<string | null> => primaryByRest(cluster);
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond });
  return { cluster, writer, consumer: new Consumer({ slot: 'orders', publication: 'bench', findPrimary }) };
}

/** Resolves to the leader, once both standbys stream and have the slot. */
export async function untilProtected(cluster: SandboxCluster): Promise<string> {
  const leader = await untilWhole(cluster);
  const standbys = [...cluster.members.keys()].filter((name) => name !== leader);
  await untilReady(cluster, ['orders'], standbys, leader);
  return leader;
}
