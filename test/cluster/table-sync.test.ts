import { beforeAll, describe, expect, test } from 'vitest';
import { assess } from '../../src/cluster/assessment.ts';
import { isHarmless } from '../../src/cluster/slot-outlook.ts';
import type { ClusterKeys } from '../../src/domain/cluster.ts';
import { templatesSince } from '../../src/slots/view/method.ts';
import { type PostgresServer, startPrimary } from '../sandbox/postgres-server.ts';
import { signalProcess } from '../sandbox/system.ts';
import { startedAt, timeoutMs, untilLeads, untilReady, untilSlots } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { oneInCi } from '../support/extent.ts';
import { followHint } from '../support/hints/follow.ts';
import { completePostgres, managedMajors } from '../support/majors.ts';

// Before 14 a table's slot is temporary.
const majors = managedMajors().filter((major) => major >= 14);

const versions = await completePostgres(majors.length > 0 ? majors : [14]);
// Only a version without templates loses the slot, and CI must follow the hint for that loss.
const unprotected = versions.filter(({ major }) => major < templatesSince);

describe.each([...new Set([...oneInCi('last', unprotected), ...oneInCi('last', versions)])])(
  'a subscription that is synchronizing a table, PostgreSQL $version',
  { timeout: 4 * timeoutMs },
  (postgres) => {
    const { major } = postgres;
    const isProtected = major >= templatesSince;
    const cluster = useCluster({ members: oneStandby, major });
    let subscriber: PostgresServer;
    let slot = '';

    const untilKeys = (what: string, isTrue: (keys: ClusterKeys) => boolean): Promise<ClusterKeys> =>
      eventually(
        async () => {
          const keys = await cluster().read();
          return isTrue(keys) && keys;
        },
        { what, timeoutMs },
      );
    const untilRow = (server: PostgresServer, what: string, query: string): Promise<unknown> =>
      eventually(async () => (await server.query(query)).length > 0, { what, timeoutMs });
    const stageIn = (keys: ClusterKeys) => keys.status?.value?.extras?.tableSyncs?.get(slot)?.stage;
    const connection = ({ port }: PostgresServer): string =>
      `host=127.0.0.1 port=${port} user=postgres dbname=postgres`;

    beforeAll(async () => {
      const { server } = cluster().member('alpha');
      await server.query(
        'create table t (id int primary key); insert into t values (0); create publication p for table t',
      );
      await cluster().configure({
        slots: { ...memberSlots(cluster()), orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
        failover_slots: { move_idle_slots: true },
      });
      await cluster().startAgents();
      subscriber = await startPrimary(cluster().sandbox, { name: 'subscriber', postgres });
      await subscriber.alterSystem({ wal_retrieve_retry_interval: '500ms' });
      // A row waits while its id is in the table held. That stands in for a large table with many changes.
      await subscriber.query(`
        create table t (id int primary key);
        create table heir () inherits (t);
        insert into heir values (100);
        create table held as values (0), (1);
        create function hold() returns trigger language plpgsql as $$
          begin
            while exists (select from public.held where column1 = new.id) loop perform pg_sleep(0.05); end loop;
            return new;
          end $$;
        create trigger hold before insert on t for each row execute function hold();
        alter table t enable always trigger hold`);
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    }, 4 * timeoutMs);

    test('is in the outlook, and costs no restart', async () => {
      const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
      const started = await startedAt(beta);
      await subscriber.query(
        `create subscription orders connection '${connection(alpha)}' publication p with (create_slot = false)`,
      );
      await untilKeys('the copy', (keys) => {
        [slot = ''] = keys.status?.value?.extras?.tableSyncs?.keys() ?? [];
        return stageIn(keys) === 'copying';
      });
      await alpha.query('insert into t values (1), (2)');
      // The catch-up ends at the position that the subscription's main worker has reached.
      const [end] = await alpha.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
      await untilRow(
        subscriber,
        'the main worker to pass the rows',
        `select from pg_stat_subscription where relid is null and received_lsn >= '${end!.lsn}'`,
      );
      const untilNeeded = (what: string): Promise<ClusterKeys> =>
        untilKeys(what, (keys) => {
          const outlook = assess(keys).outlook.slots.find((one) => one.slot === slot);
          return outlook?.outcome === (isProtected ? 'goes_on' : 'lost');
        });
      // The catch-up begins only when the main worker says so. Until then the slot is needed, but not in use.
      const [main] = await subscriber.query<{ pid: number }>(
        'select pid from pg_stat_subscription where relid is null',
      );
      signalProcess(main!.pid, 'SIGSTOP');
      try {
        await subscriber.query('delete from held where column1 = 0');
        await untilRow(subscriber, 'the end of the copy', `select from pg_subscription_rel where srsubstate = 'f'`);
        await untilNeeded('the outcome before the catch-up');
      } finally {
        signalProcess(main!.pid, 'SIGCONT');
      }
      await untilRow(alpha, 'the catch-up', `select from pg_replication_slots where slot_name = '${slot}' and active`);
      await untilNeeded('the outcome of the catch-up');
      expect(await startedAt(beta)).toBe(started);
    });

    test(
      isProtected ? 'finishes after a failover' : 'is reported after a failover, with a fix that works',
      async () => {
        const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
        await subscriber.query('alter subscription orders disable');
        await untilRow(
          subscriber,
          'the workers to end',
          'select from pg_stat_subscription having count(pg_terminate_backend(pid)) = 0',
        );
        await untilKeys(
          'a ready standby',
          (keys) => assess(keys).outlook.slots.filter(isHarmless).length === (isProtected ? 2 : 1),
        );
        await alpha.server.stop();
        await slotkeeper(beta, 'promote');
        await untilLeads(cluster(), 'beta');
        await beta.server.query('insert into t values (3)');
        await subscriber.query(`delete from held; alter subscription orders connection '${connection(beta.server)}'`);
        await subscriber.query('alter subscription orders enable');
        if (!isProtected) {
          await untilKeys('the loss', (now) => stageIn(now) === 'lost');
          await followHint(cluster(), {
            steps: ['copyTableAgain', 'recreateSlot'],
            at: 'beta',
            subject: 'lost slot',
            take: {
              // The runbook says to repeat it if it meets the failing worker.
              copyTableAgain: ({ command }) =>
                eventually(() => subscriber.query(command!), { what: 'the statement to succeed', timeoutMs }),
            },
          });
        }
        await untilRow(subscriber, 'all rows', 'select from only t having count(*) = 4');
        expect(await subscriber.query('select id from heir')).toEqual([{ id: 100 }]);
        await untilRow(subscriber, 'the table to be ready', `select from pg_subscription_rel where srsubstate = 'r'`);
        const { slotHistory } = await untilKeys(
          'the report to end',
          (keys) => stageIn(keys) === undefined && keys.slotHistory !== null,
        );
        const recorded = slotHistory?.value?.flatMap(({ gaps, drops = [] }) => [...gaps, ...drops]);
        expect(recorded?.filter((record) => record.slot === slot)).toHaveLength(isProtected ? 0 : 1);
      },
    );

    test('leaves no slot on the former primary', async () => {
      const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
      await alpha.agent.stop();
      await alpha.server.rejoin(beta.server, 'plain');
      await untilSlots(alpha.server, { has: [slot] });
      await alpha.agent.start();
      await untilSlots(alpha.server, { lacks: [slot] });
    });
  },
);
