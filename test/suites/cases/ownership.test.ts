import { describe, expect, test } from 'vitest';
import { memberSlots, slotkeeper } from '../../support/cluster.ts';
import { timeoutMs, slotsOn, untilLeads, untilProblem, untilReady, untilSlots } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { logicalSlot, rowsAfterFailover, two, useInstallation } from './installation.ts';

/** What belongs to a consumer stays the consumer's. */
describe.each([15, 17])('whose slot it is, PostgreSQL %i', (major) => {
  const cluster = useInstallation({ members: two, major });
  const serverOf = (name: string) => cluster().member(name).server;
  const configure = (slots: Readonly<Record<string, unknown>>) =>
    cluster().configure({ slots: { ...memberSlots(cluster()), ...slots } });

  test('the slot of an idle consumer stays where the consumer left it, while the primary writes for others', async () => {
    await serverOf('alpha').query(`select pg_create_logical_replication_slot('hourly', 'test_decoding')`);
    await serverOf('alpha').query('create table orders (id int)');
    await serverOf('alpha').query(`select pg_replication_slot_advance('hourly', pg_current_wal_lsn())`);
    const stored = (await slotsOn(serverOf('alpha'))).get('hourly')?.confirmed;
    await serverOf('alpha').query('create table others (id int)');
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await configure({ hourly: logicalSlot, busy: logicalSlot });
    // By then the standby's agent has had every reason to want the idle one moved.
    await untilReady(cluster(), ['busy'], ['beta'], 'alpha');
    expect((await slotsOn(serverOf('alpha'))).get('hourly')?.confirmed).toBe(stored);
  });

  test('a slot that slotkeeper made for a declaration goes with the declaration', async () => {
    await configure({ hourly: logicalSlot });
    await untilSlots(serverOf('alpha'), { has: ['hourly'], lacks: ['busy'] });
    await untilSlots(serverOf('beta'), { lacks: ['busy'] });
  });

  // Earlier versions cannot decode on a standby.
  if (major < 16) return;

  test('a slot that a consumer made on a standby is left alone, and told', async () => {
    const making = serverOf('beta').query(`select pg_create_logical_replication_slot('warehouse', 'test_decoding')`);
    await eventually(
      async () => {
        // A standby begins to decode at such a record, which an idle primary writes once only.
        await serverOf('alpha').query('select pg_log_standby_snapshot()');
        return (await slotsOn(serverOf('beta'))).get('warehouse')?.confirmed ?? null;
      },
      { what: 'the slot to be made', timeoutMs, intervalMs: 200 },
    );
    await making;
    await eventually(async () => (await slotkeeper(cluster().member('beta'), 'slots')).includes('warehouse'), {
      what: 'slotkeeper to tell of it',
      timeoutMs,
    });
    expect((await slotsOn(serverOf('beta'))).has('warehouse')).toBe(true);
  });
});

describe('a slot that is declared with another plugin than it has', () => {
  const cluster = useInstallation({ members: two, major: 17 });
  const serverOf = (name: string) => cluster().member(name).server;

  test('stays followed; after a failover it gives every row', async () => {
    await serverOf('alpha').query('create table orders (id int)');
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    const physical = memberSlots(cluster());
    await cluster().configure({ slots: physical, failover_slots: { template_databases: ['postgres'] } });
    await untilSlots(serverOf('beta'), { has: ['slotkeeper_template_postgres'] });
    await serverOf('alpha').query(`select pg_create_logical_replication_slot('debezium', 'test_decoding')`);
    await untilReady(cluster(), ['debezium'], ['beta'], 'alpha');
    await cluster().configure({ slots: { ...physical, debezium: { ...logicalSlot, plugin: 'pgoutput' } } });
    await untilProblem(cluster().member('alpha'), 'slot_conflict', /debezium/);
    await serverOf('alpha').query('insert into orders select generate_series(1, 10)');
    expect(await rowsAfterFailover(cluster(), 'debezium')).toBe(10);
  });
});
