import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { timeoutMs, untilLeads, untilReady, untilSlots, untilSynchronous } from '../../support/cluster-state.ts';
import { cascade, memberSlots, useCluster } from '../../support/cluster.ts';
import { countEvent } from '../../support/event-cost.ts';
import { clusterVariants } from '../../support/majors.ts';
import { rowsThrough } from '../../support/rows-through.ts';

const tested = clusterVariants();

/** What a consumer sees of a failover and of a switchover, where a standby is promoted at once. */
describe.each(tested)('PostgreSQL %i, %s', { timeout: 6 * timeoutMs }, (major, method, failoverSlots) => {
  const cluster = useCluster({ members: cascade.slice(0, 2), major });
  const serverOf = (name: string) => cluster().member(name).server;
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
  const rows = rowsThrough(writer, consumer);
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  /** Until `to` has the slot, and whatever is acknowledged: what replication loses is not the slot's doing. */
  async function untilCovered(from: string, to: string): Promise<void> {
    // The copy comes first: the only synchronous standby is not restarted for it while it would replay much WAL.
    await untilReady(cluster(), ['orders'], [to], from);
    await serverOf(from).alterSystem({ synchronous_standby_names: to });
    await untilSynchronous(serverOf(from), [to]);
    await rows.untilMore(200);
  }

  async function goOnAt(name: string): Promise<void> {
    await serverOf(name).promote();
    await untilLeads(cluster(), name);
    await serverOf(name).alterSystem({ synchronous_standby_names: '' });
    await rows.untilMore(200);
  }

  test('the primary dies', async ({ task }) => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await serverOf('alpha').query('create table orders (id bigint primary key)');
    await serverOf('alpha').query('create publication orders for table orders');
    const orders = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };
    await cluster().configure({ slots: { orders, ...memberSlots(cluster()) }, failover_slots: failoverSlots });
    await untilSlots(serverOf('alpha'), { has: ['orders'] });
    writer.start();
    consumer.start();
    await untilCovered('alpha', 'beta');
    const count = countEvent(writer, consumer);
    await serverOf('alpha').kill();
    await goOnAt('beta');
    const { missing } = await count.end(task, { event: 'the primary dies', postgres: `${major}`, method });
    expect(missing).toBe(0);
  });

  test('a switchover', async ({ task }) => {
    await serverOf('alpha').rejoin(serverOf('beta'), serverOf('alpha').canRewind ? 'rewind' : 'backup_with_wal');
    await untilCovered('beta', 'alpha');
    const count = countEvent(writer, consumer);
    await serverOf('beta').stop();
    await goOnAt('alpha');
    const { missing } = await count.end(task, { event: 'switchover', postgres: `${major}`, method });
    expect(missing).toBe(0);
  });
});
