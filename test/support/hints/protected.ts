import type { SandboxCluster } from '../../sandbox/cluster.ts';
import { describeVerdictOf, slotsOn, timeoutMs, untilReady, verdictIn } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { consume, markRow } from './rows.ts';

/** Consumes `orders` until its copy is ready on the standby, and leaves a marked row there that the slot has yet to deliver. */
export async function untilProtected(cluster: SandboxCluster, primary: string, standby: string): Promise<void> {
  const { server } = cluster.member(primary);
  await eventually(
    async () => {
      const keys = await cluster.read();
      // The member key can be older than a rebuild.
      const hasCopy = (await slotsOn(cluster.member(standby).server)).has('orders');
      if (hasCopy && verdictIn(keys, standby, 'orders')?.kind === 'ready') return true;
      await server.query('checkpoint');
      await consume(cluster);
      throw new Error(describeVerdictOf(keys, standby, 'orders'));
    },
    { what: `orders to be ready on ${standby}`, timeoutMs, intervalMs: 500 },
  );
  await untilReady(cluster, ['orders'], [standby], primary);
  await markRow(cluster);
  await cluster.member(standby).server.untilReplayed(server);
}
