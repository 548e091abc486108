import { describe, expect, test } from 'vitest';
import { currentStatus } from '../../src/cluster/members.ts';
import { parseLsn } from '../../src/domain/lsn.ts';
import { nativeSince, templatesSince } from '../../src/slots/view/method.ts';
import { slotsOn, startedAt, timeoutMs, untilLeads, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { majorsOr } from '../support/majors.ts';

/** The first major version on which a consumer can switch `two_phase` on after the slot's creation. */
const lateTwoPhaseSince = 15;

// Only 17 has all three faults. The other versions run with `npm run test:versions`.
describe.each(majorsOr([17]))(
  'a copy stands for the present slot, PostgreSQL %i',
  { timeout: 4 * timeoutMs },
  (major) => {
    const cluster = useCluster({ members: oneStandby, major, settings: { max_prepared_transactions: 2 } });
    const serverOf = (name: string) => cluster().member(name).server;
    const configure = (restart: 'allow' | 'never') =>
      cluster().configure({
        loop_wait: 2,
        slots: memberSlots(cluster()),
        failover_slots: { synchronize_slot_names: 'name_like:%', template_databases: ['postgres'], restart },
      });
    const untilPublished = (
      slot: string,
      what: string,
      isDue: (report: { incarnation: bigint; twoPhase: boolean }) => boolean,
    ) =>
      eventually(
        async () => {
          const report = currentStatus(await cluster().read())?.extras?.logical.get(slot);
          return report !== undefined && isDue(report);
        },
        { what, timeoutMs },
      );
    const create = async (slot: string, more = ''): Promise<bigint> => {
      const [made] = await serverOf('alpha').query<{ lsn: string }>(
        `select lsn::text from pg_create_logical_replication_slot($1, 'pgoutput'${more})`,
        [slot],
      );
      return parseLsn(made!.lsn)!;
    };

    test('needs no WAL of a dropped slot with its name, and gets there without a restart', async () => {
      const [alpha, beta] = [serverOf('alpha'), serverOf('beta')];
      await alpha.query('create table orders (id int); create publication orders for table orders');
      await cluster().startAgents();
      await untilLeads(cluster(), 'alpha');
      await configure('allow');
      if (major >= templatesSince) {
        const hasTemplate = async () => [...(await slotsOn(beta)).values()].some(({ confirmed }) => confirmed !== null);
        await eventually(hasTemplate, { what: 'the template', timeoutMs });
      }
      await create('orders');
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
      const started = await startedAt(beta);

      await cluster().member('beta').agent.stop();
      // Each checkpoint logs the running transactions, and one advance moves restart_lsn only to the first such record.
      for (let id = 1; id <= 3; id += 1) await alpha.query(`insert into orders values (${id}); checkpoint`);
      await alpha.query(`select pg_drop_replication_slot('orders')`);
      const created = await create('orders');
      await untilPublished('orders', 'the new incarnation', ({ incarnation }) => incarnation >= created);
      await cluster().startAgents('beta');
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');

      const restartOn = async (name: string) => parseLsn((await slotsOn(serverOf(name))).get('orders')!.restart!)!;
      expect(await restartOn('beta')).toBeGreaterThanOrEqual(await restartOn('alpha'));
      expect(await startedAt(beta)).toBe(started);
    });

    test('is not ready before the standby has replayed the creation of the slot', async () => {
      const beta = serverOf('beta');
      await beta.query('select pg_wal_replay_pause()');
      await serverOf('alpha').query('insert into orders values (4)');
      await serverOf('alpha').query('insert into orders values (5)');
      const created = await create('late');
      await untilVerdict(cluster(), 'beta', 'late', 'not_ready', major >= templatesSince ? /predates the slot/ : /./);
      await beta.query('select pg_wal_replay_resume()');
      await untilReady(cluster(), ['late'], ['beta'], 'alpha');
      expect(parseLsn((await slotsOn(beta)).get('late')!.confirmed!)).toBeGreaterThanOrEqual(created);
    });

    if (major < lateTwoPhaseSince) return;

    test('delivers a transaction that was prepared before two_phase was switched on', async () => {
      const [alpha, beta] = [serverOf('alpha'), serverOf('beta')];
      const changes = (twoPhase: string) =>
        `select chr(get_byte(data, 0)) as kind from pg_logical_slot_get_binary_changes('prepared', null, null,
         'proto_version', '3', 'publication_names', 'orders', 'two_phase', '${twoPhase}')`;
      // A new slot would inherit their old catalog_xmin, and PostgreSQL could not synchronize it at once.
      await alpha.query(`select pg_drop_replication_slot('orders'), pg_drop_replication_slot('late')`);
      await create('prepared', major >= nativeSince ? ', false, false, true' : '');
      await untilReady(cluster(), ['prepared'], ['beta'], 'alpha');
      await configure('never');
      await alpha.query(`begin; insert into orders values (6); prepare transaction 'early'`);
      await alpha.query('insert into orders values (7)');
      await alpha.query(changes('off'));
      await alpha.query(changes('on'));
      await untilPublished('prepared', 'two_phase', ({ twoPhase }) => twoPhase);
      if (major === 17) await untilVerdict(cluster(), 'beta', 'prepared', 'not_ready', /two_phase_at/);

      await configure('allow');
      const hasTwoPhase = `select from pg_replication_slots where slot_name = 'prepared' and two_phase`;
      await eventually(async () => (await beta.query(hasTwoPhase)).length > 0, {
        what: 'two_phase on beta',
        timeoutMs,
      });
      await untilReady(cluster(), ['prepared'], ['beta'], 'alpha');
      await beta.untilReplayed(alpha);
      await cluster().member('alpha').agent.stop();
      await alpha.stop();
      await beta.promote();
      await untilLeads(cluster(), 'beta');
      await beta.query(`commit prepared 'early'`);
      // The changes, PREPARE and COMMIT PREPARED. Without two_phase_at only the last of these is sent.
      const kinds = (await beta.query<{ kind: string }>(changes('on'))).map(({ kind }) => kind);
      expect(kinds.join('')).toMatch(/IPK$/);
    });
  },
);
