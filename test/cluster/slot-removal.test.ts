import { describe, expect, test } from 'vitest';
import {
  slotsOn,
  timeoutMs,
  untilLeads,
  untilLogged,
  untilNoProblem,
  untilProblem,
  untilReady,
  untilSlots,
} from '../support/cluster-state.ts';
import { memberSlots, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { clusterMajors } from '../support/majors.ts';

describe.each(clusterMajors().slice(-1))('slots that disappear from the configuration, PostgreSQL %i', (major) => {
  const cluster = useCluster({ major, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const logical = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
  const configure = (slots: Readonly<Record<string, unknown>>) =>
    cluster().configure({ loop_wait: 2, slots: { ...memberSlots(cluster()), ...slots } });
  const history = async () => (await cluster().read()).slotHistory?.value ?? [];
  let deadline = '';

  test('only the one without undelivered changes is dropped; the others get a warning with the deadline', async () => {
    await alpha().server.query('create database quiet');
    await configure({ orders: logical, bills: logical, drained: { ...logical, database: 'quiet' } });
    await cluster().startAgents();
    await untilReady(cluster(), ['orders', 'bills', 'drained'], ['beta'], 'alpha');
    await alpha().server.query('create table t as select generate_series(1, 100) i');
    await configure({});
    await untilSlots(alpha().server, { lacks: ['drained'] });
    expect([...(await slotsOn(alpha().server)).keys()]).toEqual(expect.arrayContaining(['orders', 'bills']));
    const since = (await cluster().read()).status?.value?.extras?.retiring?.get('orders')?.sinceWallMs ?? 0;
    deadline = new Date(since + 3_600_000).toISOString().slice(0, 19);
    await untilLogged([alpha()], new RegExp(`slot orders .*${deadline}`));
    expect(await slotkeeper(beta(), 'status')).toContain(deadline);
    expect(await slotkeeper(alpha(), 'doctor')).toContain(deadline);
  });

  test('an explicit removal ends the grace period, shows what it discards, and is recorded', async () => {
    const said = await slotkeeper(alpha(), 'edit-config', '--force', '--set', 'slots.bills=null');
    expect(said).toMatch(/bills .* discards its undelivered changes from 0\//);
    for (const { server } of [alpha(), beta()]) await untilSlots(server, { has: ['orders'], lacks: ['bills'] });
    expect(await slotkeeper(beta(), 'history')).toContain('logical slot bills was dropped');
    expect(await slotkeeper(beta(), 'slots', '--history')).toMatch(/bills .* dropped .* explicitly/);
    const page = await fetch(`${beta().agent.restUrl}/`, { headers: { accept: 'text/html' } });
    expect(await page.text()).toContain('logical slot bills was dropped');
  });

  test('the deadline and every row survive a failover; a slot that is declared again gets no gap', async () => {
    await beta().server.untilReplayed(alpha().server);
    await alpha().agent.stop();
    await alpha().server.kill();
    await beta().server.promote();
    await untilLeads(cluster(), 'beta');
    await untilProblem(beta(), 'slot_retiring', new RegExp(deadline));
    await configure({ orders: logical, bills: logical });
    await untilNoProblem(beta(), 'slot_retiring');
    const rows = await beta().server.query(
      `select from pg_logical_slot_peek_changes('orders', null, null) where data like '%INSERT%'`,
    );
    expect(rows).toHaveLength(100);
    // The name does not show that anybody needed the changes before the new slot.
    await eventually(async () => (await cluster().read()).status?.value?.extras?.logical.has('bills'), {
      what: 'the new slot in status',
      timeoutMs,
    });
    expect((await history()).flatMap(({ gaps }) => gaps)).toEqual([]);
    expect(await slotkeeper(beta(), 'slots', '--history')).toMatch(/bills .* dropped /);
  });
});
