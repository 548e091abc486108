import { beforeAll, describe, expect, test } from 'vitest';
import { findPostgres } from '../../../sandbox/locate.ts';
import { type PostgresServer, startStandby } from '../../../sandbox/postgres-server.ts';
import { slotsOn, timeoutMs, untilProblem, untilSlots } from '../../../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { findingsOn, followHint } from '../../../support/hints/follow.ts';
import {
  configureWith,
  createOnStandby,
  startObserved,
  untilCopied,
  untilForgotten,
  untilLost,
  untilRow,
} from '../../../support/hints/observed.ts';
import { consume, orders } from '../../../support/hints/rows.ts';

describe('hints that drop an unused slot, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const undeclare = (slot: string) => slotkeeper(alpha(), 'edit-config', '--force', '--set', `slots.${slot}=null`);

  /** A standby without an agent sends feedback through a slot of its name, and then stops for good. */
  const leaveXmin = async (upstream: PostgresServer, name: string): Promise<void> => {
    const settings = { hot_standby_feedback: true, wal_receiver_status_interval: 1 };
    const standby = await startStandby(cluster().sandbox, {
      name,
      postgres: await findPostgres(17),
      upstream,
      settings,
    });
    await untilRow(upstream, `select from pg_replication_slots where slot_name = '${name}' and xmin is not null`);
    await standby.stop();
  };

  beforeAll(() => startObserved(cluster()));

  test('idle_slot_xmin', async () => {
    await leaveXmin(beta().server, 'cascaded');
    await followHint(cluster(), { steps: ['dropOnStandby'], at: 'beta', subject: 'idle_slot_xmin' });
  });

  test('idle_slot_xmin of a declared slot, which is then recreated', async () => {
    await configureWith(cluster(), { declared: { type: 'physical' } });
    await untilSlots(beta().server, { has: ['declared'] });
    await leaveXmin(beta().server, 'declared');
    await followHint(cluster(), {
      steps: ['dropOnStandby'],
      at: 'beta',
      subject: 'idle_slot_xmin',
      afterwards: () =>
        untilRow(beta().server, `select from pg_replication_slots where slot_name = 'declared' and xmin is null`),
    });
    await undeclare('declared');
    await untilForgotten(cluster(), 'declared');
  });

  test('slot_left_behind on the primary', async () => {
    await leaveXmin(alpha().server, 'departed');
    await followHint(cluster(), { steps: ['dropOnPrimary'], at: 'alpha', subject: 'slot_left_behind' });
  });

  test('a lost slot is no longer needed', async () => {
    await configureWith(cluster(), { lost: orders });
    await untilCopied(cluster(), 'lost');
    await eventually(() => alpha().server.query(`select pg_drop_replication_slot('lost')`), { what: 'the drop' });
    await untilLost(cluster(), 'lost');
    await followHint(cluster(), {
      steps: ['recreateUnknownSlot', 'dropOnPrimary'],
      at: 'alpha',
      subject: 'lost slot',
      runbook: { code: 'changes_lost', values: { slot: 'lost' } },
      first: () => undeclare('lost'),
      afterwards: () => untilForgotten(cluster(), 'lost'),
    });
    await untilSlots(beta().server, { lacks: ['lost'] });
  });

  describe('that retains 2 GiB of WAL', () => {
    beforeAll(async () => {
      await alpha().server.ensurePhysicalSlot('archiver');
      await beta().server.ensurePhysicalSlot('reporting');
      await createOnStandby(cluster(), 'own');
      for (const slot of ['abandoned', 'adopted'])
        await alpha().server.query(`select pg_create_logical_replication_slot($1, 'test_decoding')`, [slot]);
      await configureWith(cluster(), { adopted: orders });
      await untilCopied(cluster(), 'abandoned', 'adopted');
      for (let segment = 0; segment < 132; segment += 1)
        await alpha().server.query(`select pg_logical_emit_message(true, 't', ''), pg_switch_wal()`);
      await beta().server.untilReplayed(alpha().server, 2 * timeoutMs);
      await consume(cluster());
    });

    test('idle_slot_wal on the primary', async () => {
      await followHint(cluster(), {
        steps: ['dropOnPrimary'],
        at: 'alpha',
        subject: 'idle_slot_wal',
        found: /archiver/,
      });
    });

    test('idle_slot_wal on a standby', async () => {
      await followHint(cluster(), {
        steps: ['dropOnStandby'],
        at: 'beta',
        subject: 'idle_slot_wal',
        found: /reporting/,
      });
    });

    test("slot_retains_wal for a standby's own slot", async () => {
      await followHint(cluster(), {
        steps: ['dropOnStandby'],
        at: 'beta',
        subject: 'slot_retains_wal',
        found: /slot own/,
      });
    });

    test('slot_retains_wal for an undeclared slot', async () => {
      await followHint(cluster(), {
        steps: ['dropOnPrimary'],
        at: 'alpha',
        subject: 'slot_retains_wal',
        found: /abandoned/,
        afterwards: () => untilForgotten(cluster(), 'abandoned'),
      });
    });

    test('slot_retains_wal for a declared slot that its consumer created', async () => {
      await followHint(cluster(), {
        steps: ['dropOnPrimary'],
        at: 'alpha',
        subject: 'slot_retains_wal',
        found: /adopted/,
        first: (advice) => {
          expect(advice).toContain('remove its declaration');
          return undeclare('adopted');
        },
        afterwards: () => untilForgotten(cluster(), 'adopted'),
      });
    });
  });
});

describe("hints about slots and PostgreSQL's slot synchronization, with ha: observe", () => {
  const cluster = useCluster({ major: 17, members: oneStandby, settings: { hot_standby_feedback: true } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  test('slot_left_behind: PostgreSQL drops its copy of a table synchronization slot', async () => {
    const slot = 'pg_16400_sync_16390_7000000000000000000';
    await beta().server.alterSystem({ primary_conninfo: `${alpha().server.conninfo('beta')} dbname=postgres` });
    await alpha().server.query(`select pg_create_logical_replication_slot($1, 'pgoutput', false, false, true)`, [slot]);
    await eventually(
      async () => {
        await alpha().server.query('select pg_log_standby_snapshot()');
        await alpha().server.query('select pg_replication_slot_advance($1, pg_current_wal_lsn())', [slot]);
        await beta().server.untilReplayed(alpha().server);
        await beta().server.query('select pg_sync_replication_slots()');
        return (
          (await beta().server.query('select from pg_replication_slots where synced and not temporary')).length > 0
        );
      },
      { what: 'the synchronized slot', timeoutMs },
    );
    await alpha().server.query('select pg_drop_replication_slot($1)', [slot]);
    await startObserved(cluster());
    await followHint(cluster(), { steps: ['synchronizeSlots'], at: 'beta', subject: 'slot_left_behind' });
    expect((await slotsOn(beta().server)).has(slot)).toBe(false);
  });

  test("a consumer's slot on the standby has a copy's name, which no restart would change", async () => {
    await createOnStandby(cluster(), 'shared');
    await untilProblem(beta(), 'standby_slot_unused');
    await alpha().server.query(`select pg_create_logical_replication_slot('shared', 'pgoutput')`);
    // A restart is advised only for a consumer that has been idle for a while.
    const idle = `select from pg_replication_slots where slot_name = 'shared' and inactive_since < now() - interval '25 s'`;
    await untilRow(alpha().server, idle);
    expect((await findingsOn(beta())).map(({ subject }) => subject)).not.toContain('restart_never');
    await followHint(cluster(), {
      steps: ['dropOnStandby'],
      at: 'beta',
      subject: 'slots',
      found: /shared: not ready \(a consumer has created/,
      runbook: { code: 'name_taken_by_consumer', values: { member: 'beta', slot: 'shared' } },
      afterwards: async () => {
        // The slot is older than the standby's template until its consumer has read.
        const advance = `select pg_replication_slot_advance('shared', pg_current_wal_lsn())`;
        await eventually(() => alpha().server.query(advance), { what: 'the consumer to advance' });
        await untilCopied(cluster(), 'shared');
      },
    });
    await alpha().server.query(`select pg_drop_replication_slot('shared')`);
  });

  test('native_orphan: PostgreSQL then creates its own copy', async () => {
    await configureWith(cluster(), {}, { failover_slots: { method: 'native' } });
    // PostgreSQL takes over only when the consumer has passed the start of the standby's copy.
    await eventually(
      async () => {
        await alpha().server.query('select pg_log_standby_snapshot()');
        await consume(cluster());
        return (
          (await beta().server.query('select from pg_replication_slots where synced and not temporary')).length > 0
        );
      },
      { what: 'a synchronized copy of orders', timeoutMs, intervalMs: 500 },
    );
    await createOnStandby(cluster(), 'twice');
    // The agent takes it for a consumer's own slot only if it sees it before the primary has one.
    await untilProblem(beta(), 'standby_slot_unused');
    await alpha().server.query(`select pg_create_logical_replication_slot('twice', 'pgoutput', false, false, true)`);
    await followHint(cluster(), {
      steps: ['dropOnStandby'],
      at: 'beta',
      subject: 'native_orphan',
      afterwards: () =>
        untilRow(beta().server, `select from pg_replication_slots where slot_name = 'twice' and synced`),
    });
  });
});
