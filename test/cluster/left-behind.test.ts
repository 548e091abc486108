import { describe, expect, test } from 'vitest';
import {
  timeoutMs,
  untilAgent,
  untilAllRun,
  untilLeads,
  untilNoProblem,
  untilProblem,
  untilReady,
} from '../support/cluster-state.ts';
import { twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { followHint } from '../support/hints/follow.ts';
import { newestManagedMajor } from '../support/majors.ts';

const major = await newestManagedMajor();

describe(`slots of a hand-made cluster, PostgreSQL ${major}`, { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: twoStandbys, major });

  test('a former primary keeps nothing back, except for a slot that it reports', async () => {
    const [alpha, beta, gamma] = [cluster().member('alpha'), cluster().member('beta'), cluster().member('gamma')];
    await beta.server.follow(alpha.server, 'standby_b');
    const drop = `select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = 'beta' and not active`;
    await eventually(async () => (await alpha.server.query(drop)).length > 0, { what: 'beta to change its slot' });
    await alpha.server.query(`select pg_create_physical_replication_slot('barman', true)`);
    await cluster().startAgents();
    await untilAllRun(cluster());
    await cluster().configure({
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
      failover_slots: { move_idle_slots: true },
    });
    await untilReady(cluster(), ['orders'], ['beta', 'gamma'], 'alpha');

    await alpha.server.stop();
    await beta.server.promote();
    await gamma.server.follow(beta.server);
    await alpha.server.rejoin(beta.server, 'plain');
    await untilLeads(cluster(), 'beta');
    const [now] = await beta.server.query<{ lsn: string }>(
      `select pg_logical_emit_message(true, 't', '')::text as lsn`,
    );
    // Members do not publish a change of a few bytes.
    await beta.server.query(`select pg_logical_emit_message(true, 't', repeat('x', 100000))`);
    const current = `select from pg_replication_slots where slot_name in ('standby_b', 'gamma')
      and restart_lsn >= $1 and xmin is null and catalog_xmin is null`;
    await eventually(async () => (await alpha.server.query(current, [now!.lsn])).length === 2, {
      what: "the members' slots to follow them",
      timeoutMs,
    });

    const { slotkeeper } = await untilProblem(alpha, 'slot_left_behind', /barman/);
    const problems = slotkeeper.problems.filter(({ code }) => code === 'slot_left_behind');
    expect(problems).toHaveLength(1);
    await followHint(cluster(), { steps: ['dropOnStandby'], at: 'alpha', subject: 'slot_left_behind' });
    await untilNoProblem(alpha, 'slot_left_behind');
  });

  test('a slot that approaches max_slot_wal_keep_size is reported with its size and its cause until it catches up', async () => {
    const beta = cluster().member('beta');
    const catchUp = async (): Promise<void> => {
      const [now] = await beta.server.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
      const passed = `select from pg_replication_slots where slot_name = 'orders' and restart_lsn >= $1`;
      await eventually(
        async () => {
          await beta.server.query('checkpoint');
          await beta.server.query(`select pg_replication_slot_advance('orders', pg_current_wal_lsn())`);
          return (await beta.server.query(passed, [now!.lsn])).length > 0;
        },
        { what: 'the slot to catch up', timeoutMs },
      );
    };
    // The WAL that the promotion skipped would not count.
    await catchUp();
    await beta.server.alterSystem({ max_slot_wal_keep_size: '128MB' });
    await beta.server.withClient(async (forgotten) => {
      await forgotten.query('begin');
      const { rows } = await forgotten.query<{ pid: number }>(
        `select pg_backend_pid() as pid, pg_logical_emit_message(true, 't', '')`,
      );
      for (let segment = 0; segment < 7; segment += 1)
        await beta.server.query(`select pg_logical_emit_message(true, 't', ''), pg_switch_wal()`);
      await untilProblem(
        beta,
        'slot_retains_wal',
        /orders retains \d+ MB of WAL; max_slot_wal_keep_size invalidates it/,
      );
      await beta.server.query(`select pg_replication_slot_advance('orders', pg_current_wal_lsn())`);
      await untilAgent(beta, 'the hint to name the transaction', ({ slotkeeper }) =>
        JSON.stringify(slotkeeper.problems).includes(`the transaction of pid ${rows[0]!.pid} `),
      );
      await forgotten.query('commit');
    });
    await catchUp();
    await untilNoProblem(beta, 'slot_retains_wal');
  });
});
