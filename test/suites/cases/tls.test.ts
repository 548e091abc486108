import { describe, expect, test } from 'vitest';
import { memberSlots } from '../../support/cluster.ts';
import { startedAt, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { oneInCi } from '../../support/extent.ts';
import { agentUsers, logicalSlot, two, useInstallation } from './installation.ts';

const users = oneInCi<(typeof agentUsers)[number]>('first', agentUsers);

/** A copy restarts the standby on 15: whoever stops a server starts it as it was, or it never comes back. */
describe.each(users)('a standby whose TLS key a group can read, agents as %s', (agentUser) => {
  const cluster = useInstallation({ members: two, major: 15, agentUser });
  const serverOf = (name: string) => cluster().member(name).server;

  test('is restarted for a slot, comes back, and still streams over TLS', async () => {
    const before = await startedAt(serverOf('beta'));
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders: logicalSlot } });
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    expect(await startedAt(serverOf('beta'))).not.toBe(before);
    const streams = await serverOf('alpha').query(
      `select ssl from pg_stat_replication join pg_stat_ssl using (pid) where application_name = 'beta'`,
    );
    expect(streams).toEqual([{ ssl: true }]);
  });
});
