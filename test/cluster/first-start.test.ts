import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { timeoutMs, untilReady, untilSlots } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { startsOf } from '../support/server-starts.ts';
import { overlappingTransactions } from '../support/transactions.ts';

/**
 * Below PostgreSQL 16 a server reads the files of a slot only when it starts. Some transaction always runs, and catalog rows that older
 * slots need go all the time: a slot that was copied wrong loses rows, or ends the server that decodes from it.
 */
describe.each(await completePostgres())(
  'a standby that is new, PostgreSQL $version',
  { timeout: 4 * timeoutMs },
  ({ major }) => {
    const cluster = useCluster({
      members: oneStandby,
      ha: 'manage',
      major,
      dynamicConfig: {
        synchronous_mode: true,
        slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
      },
    });
    const serverOf = (name: string) => cluster().member(name).server;
    const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
    const writers = overlappingTransactions({ findPrimary, table: 'orders', writers: 5 });
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
    let isOver = false;
    let changes: Promise<void> = Promise.resolve();
    afterAll(async () => {
      isOver = true;
      await Promise.all([changes, writers.stop(), consumer.stop()]);
    });

    /** Whichever server is the primary: the other one refuses. */
    async function changeTables(): Promise<void> {
      const statements = [
        'alter table orders add column x int',
        'alter table orders drop column x',
        'vacuum pg_attribute',
      ];
      while (!isOver) {
        for (const statement of statements)
          await Promise.allSettled([...cluster().members.values()].map(({ server }) => server.query(statement)));
        await delay(200);
      }
    }

    async function untilAllArrived(leader: string): Promise<void> {
      const written = [...writers.acknowledged];
      const missing = (): readonly number[] => written.filter((row) => !consumer.rows.has(row));
      try {
        await eventually(() => missing().length === 0, { what: 'every acknowledged row to arrive', timeoutMs });
      } catch (error) {
        const there = new Set(
          (await serverOf(leader).query<{ id: string }>('select id from orders')).map((row) => Number(row.id)),
        );
        const inData = missing().filter((row) => there.has(row));
        const what = `${missing().length} of ${written.length} are missing, ${inData.length} of them in the data of ${leader}`;
        throw new Error(`${what}, first ${inData[0] ?? missing()[0]}; ${consumer.lastTrouble ?? ''}`, { cause: error });
      }
    }

    test('has its slots from its first start on', async () => {
      await cluster().startAgents('alpha');
      await untilWhole(cluster(), ['alpha']);
      await serverOf('alpha').query('create table orders (id bigint primary key)');
      await serverOf('alpha').query('create publication orders for table orders');
      await untilSlots(serverOf('alpha'), { has: ['orders'] });
      writers.start();
      consumer.start();
      changes = changeTables();
      await writers.untilMore(300);
      await cluster().startAgents('beta');
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
      expect(await startsOf(serverOf('beta'))).toBe(1);
    });

    test('so has one that is copied anew', async () => {
      await slotkeeper(cluster().member('beta'), 'reinit', '--force', 'beta');
      await eventually(async () => (await startsOf(serverOf('beta'))) > 1, { what: 'another start', timeoutMs });
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
      expect(await startsOf(serverOf('beta'))).toBe(2);
    });

    test('its consumer goes on there after a failover, and misses nothing', async () => {
      await untilStandbysAreSynchronous(cluster());
      const { agent, server } = cluster().member('alpha');
      await Promise.all([agent.kill(), server.kill()]);
      expect(await untilWhole(cluster(), ['beta'])).toBe('beta');
      await writers.untilMore(300);
      await untilAllArrived('beta');
      console.info(`${writers.acknowledged.size} rows acknowledged, none missing`);
    });

    test('a former primary that comes back has them at its first start, too', async () => {
      const before = await startsOf(serverOf('alpha'));
      await cluster().startAgents('alpha');
      await untilReady(cluster(), ['orders'], ['alpha'], 'beta');
      expect(await startsOf(serverOf('alpha'))).toBe(before + 1);
      await writers.untilMore(100);
      await untilAllArrived('beta');
    });
  },
);
