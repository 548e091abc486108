import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { memberSlots, slotkeeper } from '../../support/cluster.ts';
import { timeoutMs, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { logicalSlot, two, useInstallation } from './installation.ts';

/** PostgreSQL makes a logical slot only once every transaction that was running has ended. */
describe('a forgotten prepared transaction while a slot is declared', () => {
  const cluster = useInstallation({ members: two, major: 17, settings: { max_prepared_transactions: 10 } });
  const serverOf = (name: string) => cluster().member(name).server;

  test('is named; the standby can be stopped meanwhile; the slot becomes ready once it has ended', async () => {
    await serverOf('alpha').query('create table orders (id int)');
    await serverOf('alpha').withClient(async (client) => {
      await client.query('begin');
      await client.query('insert into orders values (0)');
      await client.query(`prepare transaction 'forgotten'`);
    });
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders: logicalSlot } });
    await eventually(
      async () => {
        const told = [await slotkeeper(cluster().member('alpha'), 'list'), await cluster().member('alpha').agent.log()];
        return told.some((text) => text.includes('forgotten'));
      },
      { what: 'the transaction to be named', timeoutMs },
    );
    await cluster().member('beta').agent.stop();
    await serverOf('beta').stop();
    await serverOf('beta').start();
    await cluster().member('beta').agent.start();
    await serverOf('alpha').query(`commit prepared 'forgotten'`);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });
});

/** PostgreSQL 18 invalidates slots that nobody has used for so long, and nobody uses a copy on a standby. */
describe('idle_replication_slot_timeout', () => {
  const cluster = useInstallation({
    members: two,
    major: 18,
    settings: { idle_replication_slot_timeout: '10s', checkpoint_timeout: '30s' },
  });
  const serverOf = (name: string) => cluster().member(name).server;
  const watchedForMs = 40_000;

  test('a standby keeps a usable copy of a slot whose consumer is connected and quiet', async () => {
    await serverOf('alpha').query('create table orders (id int)');
    await serverOf('alpha').query('create publication orders for table orders');
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    const orders = { ...logicalSlot, plugin: 'pgoutput' };
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: cluster().primaryUrl });
    consumer.start();
    try {
      const endsAtMs = performance.now() + watchedForMs;
      while (performance.now() < endsAtMs) {
        // Only a checkpoint looks for idle slots.
        for (const name of ['alpha', 'beta']) await serverOf(name).query('checkpoint');
        const usable = await serverOf('beta').query(
          `select from pg_replication_slots where slot_name = 'orders' and invalidation_reason is null and not temporary`,
        );
        expect(usable).toHaveLength(1);
        await delay(1_000);
      }
    } finally {
      await consumer.stop();
    }
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });
});
