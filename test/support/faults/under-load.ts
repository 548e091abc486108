// The cluster that suffers the faults: its options, its load, and the state to which it must return.

import type { Writer } from '../../demo/writer.ts';
import type { SandboxCluster } from '../../sandbox/cluster.ts';
import { describeVerdictOf, verdictIn } from '../cluster-state.ts';
import { twoStandbys, type ClusterUnderTest, type UsedOptions } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { leaderOfAll, untilWhole } from '../managed-cluster.ts';
import { clientTimeoutMs, ordersSlot, startConsumer, startWriter } from '../orders.ts';

/** Generous, because the report shows the measured times. Only a recovery that never comes is a failure. */
export const recoveryMs = 180_000;

/** Three managed members in synchronous mode, with a logical slot. Each can lose Consul separately. */
export function forFaults(dynamicConfig: Readonly<Record<string, unknown>> = {}): UsedOptions {
  return {
    ha: 'manage',
    members: twoStandbys,
    consulProxies: true,
    dynamicConfig: { synchronous_mode: true, slots: { orders: ordersSlot }, ...dynamicConfig },
  };
}

/** Starts a writer and a consumer, once the agents have built the cluster. */
export async function startLoad(cluster: ClusterUnderTest): Promise<Writer> {
  const writer = await startWriter(cluster, await untilWhole(cluster), { rowsPerSecond: 50 });
  startConsumer(cluster, { timeoutMs: clientTimeoutMs });
  return writer;
}

/** Resolves to the leader, once all others of `among` stream from it and have the slot ready. */
export function untilProtected(
  cluster: SandboxCluster,
  among: readonly string[] = [...cluster.members.keys()],
): Promise<string> {
  return eventually(
    async () => {
      const leader = await leaderOfAll(cluster, among);
      const keys = await cluster.read();
      const unready = among.find((name) => name !== leader && verdictIn(keys, name, 'orders')?.kind !== 'ready');
      if (unready !== undefined) throw new Error(describeVerdictOf(keys, unready, 'orders'));
      return leader;
    },
    {
      what: `one of ${among.join(', ')} to lead the others, with the slot ready`,
      timeoutMs: recoveryMs,
      intervalMs: 100,
    },
  );
}
