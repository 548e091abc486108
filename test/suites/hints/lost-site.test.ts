import { describe, expect, test } from 'vitest';
import { timeoutMs, untilSlots, verdictIn } from '../../support/cluster-state.ts';
import { useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { followHint } from '../../support/hints/follow.ts';
import { loseHost } from '../../support/hints/managed.ts';
import { consume, markRow, orders } from '../../support/hints/rows.ts';
import { untilWhole } from '../../support/managed-cluster.ts';

describe('the hint of a standby cluster whose remote site is lost', () => {
  const east = useCluster({
    ha: 'manage',
    major: 17,
    members: [{ name: 'alpha', upstream: null }],
    dynamicConfig: { slots: { orders, west: { type: 'physical' } } },
  });
  const west = useCluster(async () => {
    await east().startAgents();
    const { server } = east().member(await untilWhole(east()));
    await untilSlots(server, { has: ['orders', 'west'] });
    const follows = { host: '127.0.0.1', port: server.port, primary_slot_name: 'west', follow_slots: true };
    return {
      ha: 'manage',
      major: 17,
      members: [{ name: 'gamma', upstream: null }],
      dynamicConfig: { standby_cluster: follows, slots: { orders } },
    };
  });

  test('remote_slots: the cluster is promoted', async () => {
    const [alpha, gamma] = [east().member('alpha'), west().member('gamma')];
    await west().startAgents();
    await eventually(
      async () => {
        await consume(east());
        return verdictIn(await west().read(), 'gamma', 'orders')?.kind === 'ready';
      },
      { what: 'the copy at the second site', timeoutMs },
    );
    await markRow(west(), alpha);
    await gamma.server.untilReplayed(alpha.server);
    await loseHost(alpha);
    await followHint(west(), { steps: ['promoteCluster'], at: 'gamma', subject: 'remote_slots' });
    expect(await untilWhole(west())).toBe('gamma');
  });
});
