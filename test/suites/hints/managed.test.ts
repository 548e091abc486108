import { describe, expect, test } from 'vitest';
import { untilProblem } from '../../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { followHint } from '../../support/hints/follow.ts';
import { loseHost, protectedPair, runApart } from '../../support/hints/managed.ts';
import { orders } from '../../support/hints/rows.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';

describe('hints that restart, promote or rebuild a member, with ha: manage', () => {
  const cluster = useCluster({
    major: 17,
    members: oneStandby,
    ha: 'manage',
    dynamicConfig: { slots: { orders } },
  });
  const set = (...changes: readonly string[]): Promise<string> =>
    slotkeeper(cluster().member('alpha'), 'edit-config', '--force', ...changes.flatMap((change) => ['--set', change]));

  test('pending_restart: the members are restarted in turn', async () => {
    await cluster().startAgents();
    const [leader] = await protectedPair(cluster());
    await set('postgresql.parameters.max_wal_senders=21');
    await followHint(cluster(), { steps: ['restartMembers'], at: leader.name, subject: 'pending_restart' });
    for (const { server } of await protectedPair(cluster()))
      expect(await server.query('show max_wal_senders')).toEqual([{ max_wal_senders: '21' }]);
  });

  test('unproven_data: the remaining member is promoted; rewind_failed: the other one is rebuilt', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await loseHost(standby);
    await runApart(cluster(), standby);
    await loseHost(leader);
    await standby.agent.start();
    await followHint(cluster(), { steps: ['failover'], at: standby.name, subject: 'unproven_data' });
    expect(await untilWhole(cluster(), [standby.name])).toBe(standby.name);
    await leader.agent.start();
    // Both have written on one timeline, so pg_rewind finds no point of divergence.
    await followHint(cluster(), { steps: ['reinit'], at: leader.name, subject: 'rewind_failed' });
    await protectedPair(cluster());
  });

  test('unguarded: a standby that was promoted by hand is stopped by the resume, and keeps its commits in a failover', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await slotkeeper(leader, 'pause', '--wait');
    // Beside a leader, the agent would stop the promoted server at once.
    await leader.agent.stop();
    await leader.server.stop();
    await standby.server.promote();
    await followHint(cluster(), {
      steps: ['resumeUnguarded'],
      at: standby.name,
      subject: 'unguarded',
      afterwards: async () => {
        await untilProblem(standby, 'unproven_data');
        await slotkeeper(standby, 'failover', '--candidate', standby.name, '--force');
      },
    });
    await leader.agent.start();
    expect(await protectedPair(cluster())).toEqual([standby, leader]);
  });

  test('a paused primary without its agent is kept, and a forced failover is refused', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await slotkeeper(leader, 'pause', '--wait');
    await leader.agent.stop();
    await followHint(cluster(), {
      steps: ['startAgent'],
      at: standby.name,
      subject: 'leader',
      first: async () => {
        expect(await slotkeeper(standby, 'status')).not.toMatch(/cannot write|slotkeeper failover/);
        const forced = slotkeeper(standby, 'failover', '--candidate', standby.name, '--primary-stopped', '--force');
        await expect(forced).rejects.toThrow(`${leader.name} is running as the primary`);
      },
      take: { startAgent: () => leader.agent.start() },
    });
    await slotkeeper(leader, 'resume', '--wait');
    expect(await protectedPair(cluster())).toEqual([leader, standby]);
  });

  test('gate_waits: without strict mode, commits and consumers continue without the standby', async () => {
    await set(
      'synchronous_mode=true',
      'synchronous_mode_strict=true',
      'slots.orders.failover=true',
      'failover_slots.standby_slot_names=all',
      'failover_slots.standby_slots_grace=1',
    );
    await untilStandbysAreSynchronous(cluster());
    const [leader, standby] = await protectedPair(cluster());
    await standby.agent.stop();
    await followHint(cluster(), { steps: ['endStrictMode'], at: leader.name, subject: 'gate_waits' });
    await leader.server.query('create table after_strict_mode ()');
  });
});
