import { describe, expect, test } from 'vitest';
import { slotsOn, timeoutMs, untilLeads, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

const { major } = (await completePostgres()).at(-1)!;

/** The further arguments of `pg_create_logical_replication_slot` for each kind of slot. */
const kinds: Readonly<Record<string, string>> = {
  plain: '',
  ...(major >= 14 ? { two_phase: ', false, true' } : {}),
  ...(major >= 17 ? { failover: ', false, false, true' } : {}),
};
const slots = Object.keys(kinds);

describe(`slots without a consumer, PostgreSQL ${major}`, { timeout: 4 * timeoutMs }, () => {
  const members = [...oneStandby, { name: 'gamma', upstream: 'alpha' }];
  const cluster = useCluster({ members, ha: 'manage', major, dynamicConfig: { synchronous_mode: true } });
  const serverOf = (name: string) => cluster().member(name).server;
  const configure = async (failoverSlots: Record<string, unknown>): Promise<void> => {
    const config = JSON.parse((await cluster().read()).configText ?? '{}') as Record<string, unknown>;
    await cluster().configure({ ...config, failover_slots: failoverSlots });
  };
  const all = { synchronize_slot_names: 'name_like:%' };

  test('reach a new standby before its first start, however much WAL they hold', async () => {
    await cluster().member('alpha').agent.start();
    await untilLeads(cluster(), 'alpha');
    await configure({ synchronize_slot_names: 'name:none' });
    const alpha = serverOf('alpha');
    await alpha.query('create table unread (id int)');
    for (const [name, more] of Object.entries(kinds))
      await alpha.query(`select pg_create_logical_replication_slot('${name}', 'test_decoding'${more})`);
    for (let id = 1; id <= 10; id += 1) await alpha.query(`insert into unread values (${id}); select pg_switch_wal()`);
    // Beta starts while no slot is followed, so it has none.
    await cluster().member('beta').agent.start();
    expect(await untilStandbysAreSynchronous(cluster())).toEqual(['beta']);
    await configure({ ...all, restart: 'never' });
    await untilVerdict(cluster(), 'beta', 'plain', 'not_ready');
    await cluster().member('gamma').agent.start();
    await untilReady(cluster(), slots, ['gamma'], 'alpha', 200);
  });

  test('make the standby that has them synchronous', async () => {
    await eventually(async () => (await cluster().read()).sync?.value?.standbys.join() === 'gamma', {
      what: 'gamma to replace beta',
      timeoutMs,
      intervalMs: 200,
    });
    expect((await slotsOn(serverOf('beta'))).has('plain')).toBe(false);
  });

  test('reach a running standby by default, and stay where they are on the primary', async () => {
    const positions = `select confirmed_flush_lsn from pg_replication_slots where slot_type = 'logical' order by slot_name`;
    const before = await serverOf('alpha').query(positions);
    await configure(all);
    await untilReady(cluster(), slots, ['beta', 'gamma'], 'alpha', 200);
    expect(await serverOf('alpha').query(positions)).toEqual(before);
    expect(await untilStandbysAreSynchronous(cluster())).toEqual(['gamma']);
  });

  test('deliver every change after both standbys have led', async () => {
    for (const [former, next, ...others] of [
      ['alpha', 'gamma', 'beta'],
      ['gamma', 'beta'],
    ] as const) {
      await untilReady(cluster(), slots, [next], former, 200);
      await cluster().member(former).agent.stop();
      expect(await untilWhole(cluster(), [next, ...others])).toBe(next);
      for (const slot of slots) {
        const inserts = `select from pg_logical_slot_peek_changes($1, null, null) where data like '%unread: INSERT%'`;
        expect(await serverOf(next).query(inserts, [slot]), `${slot} on ${next}`).toHaveLength(10);
      }
    }
  });
});
