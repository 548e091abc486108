import { describe, expect, test } from 'vitest';
import { untilProblem } from '../../../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { followHint, untilFinding } from '../../../support/hints/follow.ts';
import { loseHost, protectedPair, runApart } from '../../../support/hints/managed.ts';
import { orders } from '../../../support/hints/rows.ts';
import { untilWhole } from '../../../support/managed-cluster.ts';

describe('hints about the settings of a managed cluster', () => {
  const cluster = useCluster({
    major: 17,
    members: oneStandby,
    ha: 'manage',
    dynamicConfig: { slots: { orders } },
  });
  const set = (change: string): Promise<string> =>
    slotkeeper(cluster().member('alpha'), 'edit-config', '--force', '--set', change);

  test('full_page_writes: ALTER SYSTEM is undone', async () => {
    await cluster().startAgents();
    const [leader] = await protectedPair(cluster());
    await leader.server.alterSystem({ full_page_writes: 'off' });
    await followHint(cluster(), {
      steps: ['resetSystem', 'reloadServer'],
      at: leader.name,
      subject: 'full_page_writes',
    });
  });

  test('ALTER SYSTEM overrides a parameter of the cluster, and is undone', async () => {
    const [, standby] = await protectedPair(cluster());
    await standby.server.alterSystem({ work_mem: '5MB' });
    await set('postgresql.parameters.work_mem=6MB');
    await followHint(cluster(), { steps: ['resetSystem', 'reloadServer'], at: standby.name, subject: 'parameters' });
    await expect.poll(() => standby.server.query('show work_mem'), { timeout: 15_000 }).toEqual([{ work_mem: '6MB' }]);
  });

  test('a paused cluster is resumed', async () => {
    const [leader] = await protectedPair(cluster());
    await slotkeeper(leader, 'pause', '--wait');
    await followHint(cluster(), { steps: ['resume'], at: leader.name, subject: 'pause' });
  });

  test('recovery_paused: the primary was restarted with a higher limit before the standby', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await set('postgresql.parameters.max_connections=70');
    await untilProblem(leader, 'pending_restart');
    await slotkeeper(leader, 'restart', leader.name, '--force');
    // Only the running agent knows of the pending restart, and doctor asks it from another host.
    expect((await untilFinding(standby, 'recovery_paused')).advice).toMatch(
      /^if .* insufficient parameter settings.*Risk: a standby shuts down/,
    );
    expect(await standby.server.logTail(50)).toContain('insufficient parameter settings');
    await followHint(cluster(), { steps: ['restartMembers'], at: leader.name, subject: 'recovery_paused' });
    await protectedPair(cluster());
  });

  test('not_promotable: a limit is higher on the primary than in the cluster configuration', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await leader.server.alterSystem({ max_locks_per_transaction: 80 });
    await slotkeeper(leader, 'restart', leader.name, '--force');
    await followHint(cluster(), {
      steps: ['configureManaged', 'restartMembers'],
      at: standby.name,
      subject: 'not_promotable',
    });
    await protectedPair(cluster());
  });

  test('primary_slot_name: the members get physical slots', async () => {
    const [, standby] = await protectedPair(cluster());
    await set('postgresql.use_slots=false');
    await followHint(cluster(), { steps: ['configureManaged'], at: standby.name, subject: 'primary_slot_name' });
    await protectedPair(cluster());
  });

  test('diverged: a member that may not be rewound is rebuilt', async () => {
    const [former, standby] = await protectedPair(cluster());
    await set('postgresql.use_pg_rewind=false');
    await loseHost(former);
    await untilWhole(cluster(), [standby.name]);
    await runApart(cluster(), former);
    await former.agent.start();
    await followHint(cluster(), { steps: ['reinit'], at: former.name, subject: 'diverged' });
    await protectedPair(cluster());
  });

  test('synchronous_commit: ALTER SYSTEM is undone', async () => {
    const [leader] = await protectedPair(cluster());
    await set('synchronous_mode=on');
    await leader.server.alterSystem({ synchronous_commit: 'local' });
    await followHint(cluster(), {
      steps: ['resetSystem', 'reloadServer'],
      at: leader.name,
      subject: 'synchronous_commit',
    });
  });
});
