import { describe, expect, test } from 'vitest';
import { nativeSince } from '../../src/slots/view/method.ts';
import { timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { postgresMajorsSince } from '../support/majors.ts';
import { whileRepeating } from '../support/while-repeating.ts';

describe.each(postgresMajorsSince(nativeSince))('a synchronized copy that shows an old catalog_xmin, %i', (major) => {
  const cluster = useCluster({ members: oneStandby, major });
  const serverOf = (name: string) => cluster().member(name).server;

  async function catalogXmin(member: string, slot: string): Promise<number> {
    const [found] = await serverOf(member).query<{ xmin: string | null }>(
      'select catalog_xmin::text as xmin from pg_replication_slots where slot_name = $1 and not temporary',
      [slot],
    );
    return Number(found?.xmin ?? NaN);
  }

  /** No record of the running transactions then lies between the slot's start and its position, so no advance moves its xmin. */
  async function restartAtLastRecord(): Promise<void> {
    const alpha = serverOf('alpha');
    const [record] = await alpha.query<{ end: string }>('select pg_log_standby_snapshot()::text as end');
    // The record has 50 bytes, and may contain the header of a page.
    const isThere = `select from pg_replication_slots where slot_name = 'idle' and restart_lsn > $1::pg_lsn - 100`;
    await eventually(
      async () => {
        await alpha.query(`select pg_replication_slot_advance('idle', $1)`, [record?.end]);
        return (await alpha.query(isThere, [record?.end])).length > 0;
      },
      { what: 'the start of the slot to move', timeoutMs },
    );
  }

  /** PostgreSQL starts a new copy at the oldest catalog_xmin on the standby, which is that of `older`. */
  async function synchronizeBesideOlderSlot(): Promise<void> {
    const alpha = serverOf('alpha');
    const beta = serverOf('beta');
    await alpha.query(`select pg_create_logical_replication_slot('first', 'test_decoding')`);
    const [{ conninfo } = { conninfo: '' }] = await beta.query<{ conninfo: string }>(
      `select current_setting('primary_conninfo') as conninfo`,
    );
    await beta.alterSystem({ hot_standby_feedback: 'on', primary_conninfo: `${conninfo} dbname=postgres` });
    await beta.untilReplayed(alpha);
    await whileRepeating(
      () => alpha.query('select pg_log_standby_snapshot()'),
      200,
      () => beta.query(`select pg_create_logical_replication_slot('older', 'test_decoding')`),
    );
    await alpha.query('create table orders (id int primary key, gone int)');
    await alpha.query('alter table orders drop column gone');
    await alpha.query(`select pg_drop_replication_slot('first')`);
    await alpha.query(`select pg_create_logical_replication_slot('idle', 'test_decoding', failover => true)`);
    await restartAtLastRecord();
    await alpha.query('insert into orders values (1)');
    await beta.untilReplayed(alpha);
    await beta.alterSystem({ sync_replication_slots: 'on' });
    await eventually(async () => (await catalogXmin('beta', 'idle')) > 0, { what: 'a persistent copy', timeoutMs });
    await beta.query(`select pg_drop_replication_slot('older')`);
    await eventually(
      async () => {
        // A reload sends the feedback.
        await beta.query('select pg_reload_conf()');
        return (await catalogXmin('alpha', 'beta')) > (await catalogXmin('beta', 'idle'));
      },
      { what: 'the link to pass the copy', timeoutMs, intervalMs: 250 },
    );
  }

  test('is ready, and has every change after VACUUM and a promotion (S2.14.2)', async () => {
    const alpha = serverOf('alpha');
    const beta = serverOf('beta');
    await synchronizeBesideOlderSlot();
    await cluster().configure({ loop_wait: 2, slots: memberSlots(cluster()) });
    await cluster().startAgents();
    await untilReady(cluster(), ['idle'], ['beta'], 'alpha');

    await alpha.query('alter table orders add column note text');
    await alpha.query(`insert into orders values (2, 'new')`);
    await alpha.query('vacuum pg_attribute, pg_class');
    await beta.untilReplayed(alpha);
    await untilReady(cluster(), ['idle'], ['beta'], 'alpha');
    expect(await catalogXmin('beta', 'idle')).toBeLessThan(await catalogXmin('alpha', 'beta'));

    await alpha.stop();
    await beta.promote();
    await untilLeads(cluster(), 'beta');
    const entry = await eventually(async () => (await cluster().read()).slotHistory?.value?.at(-1), {
      what: 'the failover in the history',
      timeoutMs,
    });
    expect(entry).toMatchObject({ leader: 'beta', gaps: [] });
    expect(
      await beta.query(`select data from pg_logical_slot_peek_changes('idle', null, null) where data like 'table %'`),
    ).toEqual([
      { data: 'table public.orders: INSERT: id[integer]:1' },
      { data: "table public.orders: INSERT: id[integer]:2 note[text]:'new'" },
    ]);
  });
});
