import { beforeAll, describe, expect, test } from 'vitest';
import { slotsOn, timeoutMs, untilSlots } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { followHint, followHintInOutput, takeStep, untilFinding } from '../../support/hints/follow.ts';
import {
  configureWith,
  createOnStandby,
  startObserved,
  untilCopied,
  untilForgotten,
  untilLost,
  untilRow,
} from '../../support/hints/observed.ts';
import { markRow, orders } from '../../support/hints/rows.ts';

describe('hints that drop a slot or end a transaction, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby, settings: { max_prepared_transactions: 2 } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  /** Declarations stay for the later tests, because a slot that loses its declaration is a problem of its own. */
  const declared: Record<string, unknown> = {};
  const declare = (slot: string): Promise<void> =>
    configureWith(cluster(), Object.assign(declared, { [slot]: orders }));

  beforeAll(async () => {
    await alpha().server.query('create database shop');
    await alpha().server.query('create table sales (gid text)', [], 'shop');
    await startObserved(cluster());
  });

  test('standby_slot_unused', async () => {
    await createOnStandby(cluster(), 'own');
    await followHint(cluster(), { steps: ['dropOnStandby'], at: 'beta', subject: 'standby_slot_unused' });
  });

  test("a physical slot has a copy's name; pasted on the primary, the statement drops nothing", async () => {
    await beta().server.ensurePhysicalSlot('taken');
    await declare('taken');
    await followHint(cluster(), {
      steps: ['dropOnStandby'],
      at: 'beta',
      subject: 'slots',
      found: /taken/,
      take: {
        dropOnStandby: async (step) => {
          await takeStep(cluster(), alpha(), { ...step, member: 'alpha' });
          expect((await slotsOn(alpha().server)).get('taken')?.type).toBe('logical');
          await takeStep(cluster(), beta(), step);
        },
      },
      afterwards: () => untilCopied(cluster(), 'taken'),
    });
  });

  test('a new slot waits for paused replay', async () => {
    await beta().server.query('select pg_wal_replay_pause()');
    await markRow(cluster());
    await alpha().server.query(`select pg_create_logical_replication_slot('recent', 'pgoutput')`);
    await followHint(cluster(), {
      steps: ['resumeReplay'],
      at: 'beta',
      subject: 'slots',
      found: /recent: not ready \(it predates/,
      runbook: { code: 'older_than_source', values: { member: 'beta' } },
      afterwards: () => untilCopied(cluster(), 'recent'),
    });
  });

  test('slot_conflict with a physical slot', async () => {
    await alpha().server.ensurePhysicalSlot('mistyped');
    await declare('mistyped');
    await followHint(cluster(), {
      steps: ['dropOnPrimary'],
      at: 'alpha',
      subject: 'slot_conflict',
      afterwards: () => untilCopied(cluster(), 'mistyped'),
    });
  });

  test('slot_conflict with a logical slot of another plugin', async () => {
    await alpha().server.query(`select pg_create_logical_replication_slot('replaced', 'pgoutput')`);
    await untilCopied(cluster(), 'replaced');
    await declare('replaced');
    await followHint(cluster(), {
      steps: ['dropOnPrimary', 'recreateSlot'],
      at: 'alpha',
      subject: 'slot_conflict',
      take: { recreateSlot: (step) => untilLost(cluster(), 'replaced').then(() => takeStep(cluster(), alpha(), step)) },
      afterwards: async () => {
        const recreated = `select from pg_replication_slots where slot_name = 'replaced' and plugin = 'test_decoding'`;
        for (const { server } of [alpha(), beta()]) await untilRow(server, recreated);
        await untilCopied(cluster(), 'replaced');
      },
    });
  });

  test('a lost slot of which no copy is left is recreated', async () => {
    await eventually(() => alpha().server.query(`select pg_drop_replication_slot('mistyped')`), { what: 'the drop' });
    await untilLost(cluster(), 'mistyped');
    await eventually(() => beta().server.query(`select pg_drop_replication_slot('mistyped')`), { what: 'the drop' });
    await followHint(cluster(), {
      steps: ['recreateSlot'],
      at: 'beta',
      subject: 'lost slot',
      afterwards: () => untilCopied(cluster(), 'mistyped'),
    });
  });

  test('a slot was dropped on purpose, before its declaration was removed', async () => {
    await declare('retired');
    await untilCopied(cluster(), 'retired');
    await eventually(() => alpha().server.query(`select pg_drop_replication_slot('retired')`), { what: 'the drop' });
    await untilLost(cluster(), 'retired');
    delete declared['retired'];
    await configureWith(cluster(), declared);
    await followHint(cluster(), {
      steps: ['acknowledgeLoss'],
      at: 'alpha',
      subject: 'lost slot',
      afterwards: () => untilSlots(beta().server, { lacks: ['retired'] }),
    });
  });

  test('slot_waits_for_transaction: the statement ends that transaction, and no later one of its session', async () => {
    await alpha().server.withClient(async (client) => {
      await client.query('begin; select pg_current_xact_id()');
      await declare('early');
      const { hint } = await untilFinding(alpha(), 'slot_waits_for_transaction');
      await client.query(`commit; begin; insert into sales values ('open')`);
      expect(hint?.steps.map(({ name }) => name)).toEqual(['endTransaction']);
      await takeStep(cluster(), alpha(), hint!.steps[0]!);
      expect((await client.query('select gid from sales')).rows).toEqual([{ gid: 'open' }]);

      await declare('late');
      await followHint(cluster(), {
        steps: ['endTransaction'],
        at: 'alpha',
        subject: 'slot_waits_for_transaction',
        found: /the slot late/,
        afterwards: () => untilCopied(cluster(), 'early', 'late'),
      });
      await expect(client.query('commit')).rejects.toThrow();
    }, 'shop');
  });

  const blockWithPrepared = async (slot: string): Promise<void> => {
    const prepare = `begin; insert into sales values ('${slot}'); prepare transaction 'it''s ${slot}'`;
    await alpha().server.query(prepare, [], 'shop');
    await declare(slot);
  };
  const salesOf = (gid: string) => alpha().server.query('select from sales where gid = $1', [gid], 'shop');

  test('slot_waits_for_transaction: a prepared transaction in another database is committed', async () => {
    await blockWithPrepared('committed');
    await followHint(cluster(), {
      steps: ['commitPrepared'],
      at: 'alpha',
      subject: 'slot_waits_for_transaction',
      afterwards: () => untilCopied(cluster(), 'committed'),
    });
    expect(await salesOf('committed')).toHaveLength(1);
  });

  test('slot_waits_for_transaction: a prepared transaction is rolled back', async () => {
    await blockWithPrepared('aborted');
    await followHint(cluster(), {
      steps: ['rollbackPrepared'],
      at: 'alpha',
      subject: 'slot_waits_for_transaction',
      afterwards: () => untilCopied(cluster(), 'aborted'),
    });
    expect(await salesOf('aborted')).toHaveLength(0);
  });

  test('slot_retiring: the slot is removed before its grace period ends', async () => {
    // Without undelivered changes, the slot would soon be dropped anyway.
    await markRow(cluster());
    delete declared['taken'];
    await configureWith(cluster(), declared);
    await followHint(cluster(), {
      steps: ['removeSlot'],
      at: 'alpha',
      subject: 'slot_retiring',
      afterwards: async () => {
        for (const { server } of [alpha(), beta()]) await untilSlots(server, { lacks: ['taken'] });
      },
    });
  });

  test('edit-config refuses to remove a slot that has its own key', async () => {
    const key = `${cluster().keys.config}/slots/early`;
    await cluster().client.transact(
      [{ verb: 'set', key, value: JSON.stringify(orders) }],
      AbortSignal.timeout(timeoutMs),
    );
    await configureWith(cluster(), { ...declared, early: undefined }, { failover_slots: { removal_grace: 1 } });
    await followHintInOutput(cluster(), {
      steps: ['removeSlotKey'],
      at: 'alpha',
      printedBy: ['edit-config', '--force', '--set', 'slots.early=null'],
      untilOver: () => untilForgotten(cluster(), 'early'),
    });
    expect((await slotsOn(alpha().server)).has('early')).toBe(false);
  });
});
