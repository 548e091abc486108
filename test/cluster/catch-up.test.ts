import { describe, expect, test } from 'vitest';
import { parseLsn } from '../../src/domain/lsn.ts';
import { timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';

const waiting = { timeout: timeoutMs, interval: 100 };
const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
const inserts = `select data from pg_logical_slot_get_changes('orders', null, null) where data like '%INSERT%'`;
const position = `select confirmed_flush_lsn::text as lsn from pg_replication_slots where slot_name = 'orders'`;

describe('a copy that is behind when another tool promotes its server', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 18 });

  test('catches up afterwards, so that its consumer gets each row once', async () => {
    const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
    await cluster().configure({ slots: { orders, ...memberSlots(cluster()) } });
    await cluster().startAgents();
    await alpha.query('create table orders (id int)');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');

    // No advance goes beyond replay, and only the promotion resumes that.
    await beta.query('select pg_wal_replay_pause()');
    await expect
      .poll(() => beta.query('select pg_get_wal_replay_pause_state() as state'), waiting)
      .toEqual([{ state: 'paused' }]);
    await alpha.query('insert into orders values (1)');
    expect(await alpha.query(inserts)).toHaveLength(1);
    const [confirmed] = await alpha.query<{ lsn: string }>(position);
    await expect
      .poll(async () => (await cluster().read()).status?.value?.slots.get('orders'), waiting)
      .toBe(parseLsn(confirmed!.lsn));
    await alpha.query('insert into orders values (2)');
    const [end] = await alpha.query<{ lsn: string }>('select pg_current_wal_flush_lsn()::text as lsn');
    await expect
      .poll(() => beta.query(`select pg_last_wal_receive_lsn() >= '${end!.lsn}' as has`), waiting)
      .toEqual([{ has: true }]);

    await alpha.kill();
    await beta.promote();
    await untilLeads(cluster(), 'beta');
    await expect.poll(() => beta.query(position), waiting).toEqual([confirmed]);
    await beta.query('insert into orders values (3)');
    const rows = await beta.query<{ data: string }>(inserts);
    expect(rows.map(({ data }) => data.at(-1))).toEqual(['2', '3']);
  });
});
