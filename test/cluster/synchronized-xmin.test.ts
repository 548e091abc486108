import { describe, expect, test } from 'vitest';
import { walHolderName } from '../../src/domain/template.ts';
import { nativeSince } from '../../src/slots/view/method.ts';
import { slotsOn, timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { postgresMajorsSince } from '../support/majors.ts';

/** PostgreSQL creates the copy on the former primary alpha with the catalog_xmin of the slot that it has replaced there. */
describe.each(postgresMajorsSince(nativeSince))('a synchronized copy with an old catalog_xmin, %i', (major) => {
  const cluster = useCluster({ members: oneStandby, major });
  const alpha = () => cluster().member('alpha').server;
  const beta = () => cluster().member('beta').server;
  const createSlot = `select pg_create_logical_replication_slot('idle', 'test_decoding', failover => true)`;

  async function xminsOf(member: string, slot: string): Promise<{ rows: number; catalog: number }> {
    const [found] = await cluster()
      .member(member)
      .server.query<{ rows: string | null; catalog: string | null }>(
        'select xmin::text as rows, catalog_xmin::text as catalog from pg_replication_slots where slot_name = $1',
        [slot],
      );
    return { rows: Number(found?.rows ?? NaN), catalog: Number(found?.catalog ?? NaN) };
  }

  /** No record of the running transactions then lies between the slot's start and its position, so no advance moves its xmin. */
  async function restartAtLastRecord(): Promise<void> {
    const [record] = await beta().query<{ end: string }>('select pg_log_standby_snapshot()::text as end');
    // The record has 50 bytes, and may contain the header of a page.
    const isThere = `select from pg_replication_slots where slot_name = 'idle' and restart_lsn > $1::pg_lsn - 100`;
    await eventually(
      async () => {
        await beta().query(`select pg_replication_slot_advance('idle', $1)`, [record?.end]);
        return (await beta().query(isThere, [record?.end])).length > 0;
      },
      { what: 'the start of the slot to move', timeoutMs },
    );
  }

  /** Waits until no template holds an older xid than the primary's slot, and the primary has feedback from after that. */
  async function untilTemplateHasMoved(): Promise<void> {
    const { catalog } = await xminsOf('beta', 'idle');
    const older = `select from pg_replication_slots
      where starts_with(slot_name, 'slotkeeper_template_') and catalog_xmin::text::int < $1`;
    await eventually(
      async () => {
        await beta().query('select pg_current_xact_id()');
        await beta().query('select pg_log_standby_snapshot()');
        return (await alpha().query(older, [catalog])).length === 0;
      },
      { what: 'the template to move', timeoutMs, intervalMs: 500 },
    );
    const [last] = await beta().query<{ xid: string }>('select pg_current_xact_id()::text as xid');
    await eventually(
      async () => {
        // A reload sends the feedback.
        await alpha().query('select pg_reload_conf()');
        return (await xminsOf('beta', 'alpha')).rows > Number(last?.xid);
      },
      { what: 'new feedback', timeoutMs, intervalMs: 250 },
    );
  }

  test('is ready after VACUUM and a restart (S4.16.1)', async () => {
    await alpha().query(createSlot);
    await alpha().stop();
    await beta().promote();
    await beta().query('create table orders (id int primary key, gone int)');
    await beta().query('alter table orders drop column gone');
    await beta().query(createSlot);
    await restartAtLastRecord();
    await beta().query('insert into orders values (1)');
    await alpha().rejoin(beta(), 'plain');
    await alpha().untilReplayed(beta());
    await cluster().configure({ loop_wait: 2, slots: memberSlots(cluster()), failover_slots: { method: 'native' } });
    // An agent that does not know its upstream would advance the old slot, and so write the snapshot.
    await cluster().startAgents('beta');
    await untilLeads(cluster(), 'beta');
    await eventually(async () => (await cluster().read()).members.has('beta'), { what: 'the key of beta', timeoutMs });
    await cluster().startAgents('alpha');
    await untilReady(cluster(), ['idle'], ['alpha'], 'beta');
    await untilTemplateHasMoved();
    const copy = await xminsOf('alpha', 'idle');
    expect(copy.catalog).toBeLessThan((await xminsOf('beta', 'idle')).catalog);
    expect((await xminsOf('beta', 'alpha')).catalog).toBe(copy.catalog);

    await beta().query('vacuum pg_attribute, pg_class');
    await alpha().untilReplayed(beta());
    await alpha().stop();
    await alpha().start();
    await alpha().untilReplayed(beta());
    await untilReady(cluster(), ['idle'], ['alpha'], 'beta');
    expect(await xminsOf('alpha', 'idle')).toEqual(copy);
  });

  test('releases the older rows once its consumer has read', async () => {
    const { catalog } = await xminsOf('alpha', 'idle');
    await restartAtLastRecord();
    await eventually(async () => !(await slotsOn(alpha())).has(walHolderName), { what: 'no anchor', timeoutMs });
    expect((await xminsOf('alpha', 'idle')).catalog).toBeGreaterThan(catalog);
    await untilReady(cluster(), ['idle'], ['alpha'], 'beta');
  });
});
