import { describe, expect, test } from 'vitest';
import { unacknowledgedLosses } from '../../../src/cluster/losses.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import { timeoutMs, untilLeads, untilReady, untilSlots } from '../../support/cluster-state.ts';
import { memberSlots, slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { findingsOn, followHint, outputOf } from '../../support/hints/follow.ts';
import { untilLost } from '../../support/hints/observed.ts';
import { untilProtected } from '../../support/hints/protected.ts';
import { markRow, onlyPrimary, orders, runningPrimaries } from '../../support/hints/rows.ts';
import { testWhere } from '../../support/where.ts';

describe('the advice of the ranking, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: twoStandbys });
  const member = (name: string): SandboxMember => cluster().member(name);
  const standbys = ['beta', 'gamma'];

  test('a primary without its agent is kept', async () => {
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await cluster().startAgents();
    for (const name of standbys) await untilProtected(cluster(), 'alpha', name);
    await member('alpha').agent.stop();
    await followHint(cluster(), {
      steps: ['startAgent'],
      at: 'beta',
      subject: 'leader',
      first: (advice) => {
        expect(advice).not.toContain('slotkeeper promote');
        return Promise.resolve();
      },
      take: { startAgent: () => member('alpha').agent.start() },
    });
    await untilReady(cluster(), ['orders'], standbys, 'alpha');
  });

  test('a stopped primary with more WAL is started, also if its agent has restarted since', async () => {
    const alpha = member('alpha');
    for (const { server } of standbys.map(member)) {
      await server.alterSystem({ primary_conninfo: '' });
      await expect.poll(() => server.query('select from pg_stat_wal_receiver'), { timeout: timeoutMs }).toEqual([]);
    }
    await markRow(cluster());
    await alpha.server.stop();
    await alpha.agent.stop();
    await alpha.agent.start();
    await followHint(cluster(), {
      steps: ['startPrimary'],
      at: 'beta',
      subject: 'leader',
      first: (advice) => {
        expect(advice).toMatch(/^start PostgreSQL on alpha.*lacks at least/);
        return Promise.resolve();
      },
      afterwards: async () => {
        for (const { server } of standbys.map(member)) await server.follow(alpha.server);
      },
    });
    for (const name of standbys) await untilProtected(cluster(), 'alpha', name);
  });

  test('of two promotions at the same moment one is refused, and that standby is repointed', async () => {
    await untilSlots(member('beta').server, { has: ['gamma'] });
    await untilSlots(member('gamma').server, { has: ['beta'] });
    await member('alpha').server.stop();
    await member('alpha').agent.stop();
    const outputs = await Promise.all(standbys.map((name) => outputOf(member(name), ['promote'])));
    expect(await runningPrimaries(cluster())).toHaveLength(1);
    const refusals = outputs.filter(({ stderr }) => /is running as the primary/.test(stderr));
    expect(refusals).toHaveLength(1);
    const primary = await onlyPrimary(cluster());
    await untilLeads(cluster(), primary.name);
    const { server: follower } = member(primary.name === 'beta' ? 'gamma' : 'beta');
    const conninfo = async (): Promise<string> =>
      (await follower.query<{ primary_conninfo: string }>('show primary_conninfo'))[0]!.primary_conninfo;
    const awkward = String.raw`${await conninfo()} fallback_application_name='it\'s \\ #1'`;
    await follower.alterSystem({ primary_conninfo: awkward });
    await followHint(cluster(), { steps: ['repoint'], at: primary.name, subject: 'stream' });
    expect(await conninfo()).toContain(String.raw`fallback_application_name='it\'s \\ #1'`);
    await slotkeeper(primary, 'forget-member', 'alpha');
  });

  test('a lost slot is recovered from its last copy, which no hint offers to drop', async () => {
    const primary = await onlyPrimary(cluster());
    const standby = member(primary.name === 'beta' ? 'gamma' : 'beta');
    await untilProtected(cluster(), primary.name, standby.name);
    await primary.server.query(`select pg_drop_replication_slot('orders')`);
    await untilLost(cluster(), 'orders');
    await followHint(cluster(), {
      steps: ['demote', 'promote'],
      at: standby.name,
      subject: 'lost slot',
      first: async () => expect(JSON.stringify(await findingsOn(standby))).not.toContain('dropOnStandby'),
    });
    await untilLeads(cluster(), standby.name);
    expect(unacknowledgedLosses(await cluster().read())).toEqual([]);
    await followHint(cluster(), { steps: ['rejoin'], at: primary.name, subject: 'server', found: /^cannot query/ });
    await primary.server.untilReplayed(standby.server);
  });

  testWhere(!isCiSelection)(
    'a slot that is invalidated only on the primary is recovered from its last copy',
    async () => {
      const primary = await onlyPrimary(cluster());
      const standby = member(primary.name === 'beta' ? 'gamma' : 'beta');
      await untilProtected(cluster(), primary.name, standby.name);
      await markRow(cluster());
      await primary.server.alterSystem({ max_slot_wal_keep_size: '32MB', wal_keep_size: '0' });
      await eventually(
        async () => {
          await primary.server.query('select pg_switch_wal()');
          await markRow(cluster());
          await standby.server.untilReplayed(primary.server);
          await primary.server.query('checkpoint');
          const lost = `select from pg_replication_slots where slot_name = 'orders' and wal_status = 'lost'`;
          return (await primary.server.query(lost)).length > 0;
        },
        { what: 'the invalidation of orders', timeoutMs },
      );
      await primary.server.alterSystem({ max_slot_wal_keep_size: null, wal_keep_size: null });
      // `followHint` also checks that the slot delivers every marked row.
      await followHint(cluster(), { steps: ['demote', 'promote'], at: standby.name, subject: 'lost slot' });
      await untilLeads(cluster(), standby.name);
      expect(unacknowledgedLosses(await cluster().read())).toEqual([]);
      await followHint(cluster(), { steps: ['rejoin'], at: primary.name, subject: 'server', found: /^cannot query/ });
      await untilProtected(cluster(), standby.name, primary.name);
    },
  );
});
