import { describe, expect, test } from 'vitest';
import { walHolderName } from '../../src/domain/template.ts';
import { nativeSince } from '../../src/slots/view/method.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { timeoutMs, untilLeads, untilReady, untilSlots } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { postgresMajorsSince } from '../support/majors.ts';

/** PostgreSQL creates the copy on the former primary alpha with the catalog_xmin of the slot that it has replaced there. */
describe.each(postgresMajorsSince(nativeSince))('a synchronized copy with an old catalog_xmin, %i', (major) => {
  const cluster = useCluster({ members: oneStandby, major });
  const alpha = () => cluster().member('alpha').server;
  const beta = () => cluster().member('beta').server;
  const createSlot = `select pg_create_logical_replication_slot('idle', 'test_decoding', failover => true)`;

  async function catalogXminOn(server: PostgresServer): Promise<number> {
    const [found] = await server.query<{ xmin: string | null }>(
      `select catalog_xmin::text as xmin from pg_replication_slots where slot_name = 'idle' and not temporary`,
    );
    return Number(found?.xmin);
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

  async function untilLinkHasReached(xmin: number): Promise<void> {
    const link = `select from pg_replication_slots where slot_name = 'alpha' and catalog_xmin::text::int >= $1`;
    await eventually(
      async () => {
        // This lets the template move, and the reload sends the feedback.
        await beta().query('select pg_log_standby_snapshot()');
        await alpha().query('select pg_reload_conf()');
        return (await beta().query(link, [xmin])).length > 0;
      },
      { what: 'the primary to release the older rows', timeoutMs, intervalMs: 500 },
    );
  }

  test('is ready after VACUUM and a restart (S4.16.1)', async () => {
    await alpha().query(createSlot);
    const former = await catalogXminOn(alpha());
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
    const xmin = await catalogXminOn(beta());
    expect(xmin).toBeGreaterThan(former);
    await untilLinkHasReached(xmin);
    await untilSlots(alpha(), { lacks: [walHolderName] });
    await expect.poll(() => catalogXminOn(alpha()), { timeout: timeoutMs }).toBe(xmin);

    await beta().query('vacuum pg_attribute, pg_class');
    await alpha().untilReplayed(beta());
    await alpha().stop();
    await alpha().start();
    await alpha().untilReplayed(beta());
    await untilReady(cluster(), ['idle'], ['alpha'], 'beta');

    await beta().stop();
    await alpha().promote();
    expect(
      await alpha().query(
        `select data from pg_logical_slot_peek_changes('idle', null, null) where data like 'table %'`,
      ),
    ).toEqual([{ data: 'table public.orders: INSERT: id[integer]:1' }]);
  });
});
