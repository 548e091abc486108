import { beforeAll, describe, expect, test, type TestContext } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import type { RejoinMethod } from '../sandbox/postgres-options.ts';
import { collectArrivals, confirmedBeforeMs } from '../support/arrivals.ts';
import { cascade, memberSlots, useCluster } from '../support/cluster.ts';
import {
  describeVerdictOf,
  timeoutMs,
  slotsOn,
  untilAllRun,
  untilLeads,
  untilReady,
  untilSlots,
  untilSynchronous,
  untilVerdict,
  verdictIn,
} from '../support/cluster-state.ts';
import { eventually } from '../support/eventually.ts';
import { growingTable, takeRows } from '../support/growing-table.ts';
import { clusterVariants } from '../support/majors.ts';
import { measured } from '../support/measured.ts';
import { trackStarts } from '../support/server-starts.ts';
import { slowdown } from '../support/slowdown.ts';
import { overlappingTransactions, type Transactions } from '../support/transactions.ts';

/** A position takes up to a second to be published under load (DECISIONS.md), and as long again on a busy machine. */
const duplicatesConfirmedWithinMs = 3_000;
/** From a slot that is usable on the primary to one that is ready on every standby. PostgreSQL's own takes its time. */
const slotReadyWithinMs = { file_copy: 15_000, template: 5_000, native: 2 * timeoutMs };

/** PostgreSQL's own synchronisation is waited for several times in a test. */
const timeout = 6 * timeoutMs;

/**
 * The main job, three times in a row, since repeated failovers are where things break: A is killed, B takes over; B is
 * stopped, A takes over again; A is killed, C, the former cascade, takes over. All the time four writers write numbered
 * rows in overlapping transactions, their table grows a column between the failovers, and a consumer follows the leader
 * key in Consul. Beside its slot there is one whose consumer never comes (`idle`), and right before each failover one is
 * made (`late…`), which has to give everything since then.
 */
describe.each(clusterVariants())('three failovers, PostgreSQL %i, %s', { timeout }, (major, method, failoverSlots) => {
  const cluster = useCluster({ members: cascade, major, verdict: { lostRows: 0, gapsIn: [] } });
  const serverOf = (name: string) => cluster().member(name).server;
  const starts = trackStarts(cluster);
  const table = growingTable('orders');
  const arrivals = collectArrivals();
  const failoversAtMs: number[] = [];
  const slotReadyMs: number[] = [];
  const declared: Record<string, unknown> = {
    orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' },
    idle: { type: 'logical', database: 'postgres', plugin: 'test_decoding' },
  };
  /** What each slot with the plugin `test_decoding` has given so far: row number → number of columns. */
  const taken = new Map<string, ReadonlyMap<number, number>>();
  let rows: Transactions;
  let consumer: Consumer;

  beforeAll(async () => {
    await table.create(serverOf('alpha'));
    const findPrimary = cluster().primaryUrl;
    const { onRow } = arrivals;
    consumer = new Consumer({ slot: 'orders', publication: table.name, findPrimary, onRow });
    rows = overlappingTransactions({ findPrimary, table: table.name, writers: 4 });
    return () => Promise.all([rows.stop(), consumer.stop()]);
  });

  const configure = (more: Record<string, unknown> = {}) =>
    cluster().configure({
      loop_wait: 2,
      slots: { ...declared, ...memberSlots(cluster()) },
      failover_slots: { removal_grace: 0, ...failoverSlots, ...more },
    });

  /** Where slots cost no restart, no server was started anew but by the scenario itself. */
  async function expectNoRestart(): Promise<void> {
    const restarted = await starts.restarted();
    if (method !== 'file_copy') expect(restarted).toEqual([]);
  }

  /** What was acknowledged is on these from now on: that is replication's part, not the slots'. */
  async function replicateTo(primary: string, standby: string): Promise<void> {
    await serverOf(primary).alterSystem({ synchronous_standby_names: standby });
    await untilSynchronous(serverOf(primary), [standby]);
    await rows.untilMore(50);
  }

  async function take(slot: string, primary: string): Promise<ReadonlyMap<number, number>> {
    const all = new Map([...(taken.get(slot) ?? []), ...(await takeRows(serverOf(primary), slot))]);
    taken.set(slot, all);
    return all;
  }

  /**
   * The slots are ready on all of these. PostgreSQL's own synchronisation cannot begin a slot that is older than what a
   * standby has: there the consumer of a slot that is not ready comes until it is, and is gone again after that.
   */
  async function untilUsable(slots: readonly string[], standbys: readonly string[], primary: string): Promise<void> {
    if (method !== 'native') {
      await untilReady(cluster(), slots, standbys, primary, 5);
      return;
    }
    await eventually(
      async () => {
        const keys = await untilLeads(cluster(), primary);
        const waiting = slots.filter((slot) => standbys.some((name) => verdictIn(keys, name, slot)?.kind !== 'ready'));
        for (const slot of waiting) if (slot !== 'orders') await take(slot, primary);
        if (waiting.length === 0) return true;
        throw new Error(
          waiting.flatMap((slot) => standbys.map((name) => describeVerdictOf(keys, name, slot))).join('; '),
        );
      },
      { what: `${slots.join(', ')} to be ready on ${standbys.join(', ')}`, timeoutMs: 2 * timeoutMs, intervalMs: 500 },
    );
  }

  /** A former cascade hands its copies over to PostgreSQL after 30 s, and lacks them for a moment then. */
  async function untilHandedOver(slots: readonly string[], standby: string, primary: string): Promise<void> {
    await eventually(
      async () => {
        const synced = await serverOf(standby).query<{ name: string }>(
          'select slot_name as name from pg_replication_slots where synced and not temporary',
        );
        const waiting = slots.filter((slot) => !synced.some(({ name }) => name === slot));
        for (const slot of waiting) if (slot !== 'orders') await take(slot, primary);
        return waiting.length === 0;
      },
      {
        what: `PostgreSQL to synchronize ${slots.join(', ')} to ${standby}`,
        timeoutMs: 2 * timeoutMs,
        intervalMs: 500,
      },
    );
  }

  /** A slot made just now, ready on all of these; `since`: every row with a higher number is for it. */
  async function makeLate(name: string, primary: string, standbys: readonly string[]): Promise<{ since: number }> {
    if (method === 'file_copy') {
      declared[name] = declared['idle'];
      await configure();
      // It is there before it is made: it waits for the transactions that run.
      await eventually(async () => (await slotsOn(serverOf(primary))).get(name)?.confirmed, {
        what: `${name} to be made on ${primary}`,
        intervalMs: 5,
      });
    } else {
      const options = method === 'native' ? `'test_decoding', false, false, true` : `'test_decoding'`;
      await serverOf(primary).query(`select pg_create_logical_replication_slot('${name}', ${options})`);
    }
    const madeAtMs = performance.now();
    const since = rows.lastIssued();
    await untilUsable([name], standbys, primary);
    slotReadyMs.push(performance.now() - madeAtMs);
    return { since };
  }

  /** The slot has given every row since then, as it was written. */
  async function expectAll(slot: string, since: number, primary: string): Promise<void> {
    const wanted = [...rows.acknowledged].filter((row) => row > since);
    const given = await take(slot, primary);
    expect(wanted.filter((row) => !given.has(row))).toEqual([]);
    expect(table.misread(given)).toEqual([]);
  }

  async function dropLate(name: string, primary: string, standbys: readonly string[]): Promise<void> {
    if (method === 'file_copy') {
      Reflect.deleteProperty(declared, name);
      await configure();
    } else {
      await serverOf(primary).query('select pg_drop_replication_slot($1)', [name]);
    }
    for (const server of [primary, ...standbys]) await untilSlots(serverOf(server), { lacks: [name] });
  }

  /** Ends the primary in some way, promotes the other, and waits until writers and consumer have gone on there. */
  async function failOver(end: () => Promise<void>, to: string): Promise<void> {
    failoversAtMs.push(performance.now());
    await end();
    await serverOf(to).promote();
    await untilLeads(cluster(), to);
    await rows.untilMore(50);
    await untilNothingIsMissing();
    const { value } = (await cluster().read()).slotHistory ?? {};
    expect(value?.at(-1)).toMatchObject({ leader: to, gaps: [] });
  }

  /** Every row that is acknowledged by now arrives. */
  async function untilNothingIsMissing(): Promise<void> {
    const acknowledged = new Set(rows.acknowledged);
    await eventually(
      () => {
        const lost = arrivals.missing(acknowledged);
        if (lost.length === 0) return true;
        throw new Error(`${lost.length} of ${acknowledged.size} are missing, first ${lost.slice(0, 10).join(', ')}`);
      },
      { what: 'every acknowledged row to arrive', timeoutMs },
    );
  }

  /** What the whole scenario has come to so far. */
  async function report(task: TestContext['task']): Promise<void> {
    measured(task, {
      restarts: await starts.byAgents(),
      slotReadyMs,
      lost: arrivals.missing(rows.acknowledged).length,
      duplicated: arrivals.repeats.length,
      oldestDuplicateMs: Math.max(0, ...confirmedBeforeMs(arrivals.repeats, failoversAtMs)),
    });
  }

  test('declared slots get ready on the standby and on the cascade', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await untilAllRun(cluster());
    await expectNoRestart();
    await configure();
    await untilSlots(serverOf('alpha'), { has: ['orders', 'idle'] });
    // what was written before there were slots is nobody's loss
    rows.start();
    consumer.start();
    await untilUsable(['orders', 'idle'], ['beta', 'gamma'], 'alpha');
    await rows.untilMore(100);
    await table.grow(serverOf('alpha'), rows);
    await expectNoRestart();
  });

  test('A is killed: the consumer goes on from the slot on B', async ({ task }) => {
    await replicateTo('alpha', 'beta');
    const late = await makeLate('late1', 'alpha', ['beta', 'gamma']);
    await failOver(() => serverOf('alpha').kill(), 'beta');
    await expectAll('late1', late.since, 'beta');
    await dropLate('late1', 'beta', ['gamma']);
    await expectNoRestart();
    await report(task);
  });

  test('A comes back as a standby, with C behind it, and gets all slots again', async () => {
    const rejoin: RejoinMethod = serverOf('alpha').canRewind ? 'rewind' : 'backup_with_wal';
    await starts.again('alpha', () => serverOf('alpha').rejoin(serverOf('beta'), rejoin));
    await serverOf('gamma').follow(serverOf('alpha'));
    // If A took longer than 30 seconds, PostgreSQL has taken over the slots of C, and only a rebuild frees them (N5).
    if (
      method === 'native' &&
      (await serverOf('gamma').query('select from pg_replication_slots where synced')).length > 0
    )
      await starts.again('gamma', () => serverOf('gamma').rejoin(serverOf('alpha'), 'backup_with_wal'));
    await untilUsable(['orders'], ['alpha', 'gamma'], 'beta');
    await expectNoRestart();
    if (method === 'template') {
      // Rebuilt, so that the idle slot is older than anything there: the operator is asked, and allows it one restart.
      await untilVerdict(cluster(), 'alpha', 'idle', 'not_ready', /older than the template .* failover_slots\.restart/);
      await configure({ restart: 'allow' });
      await untilReady(cluster(), ['idle'], ['alpha'], 'beta');
      await configure();
      expect(await starts.restarted()).toEqual(['alpha']);
    }
    await untilUsable(['orders', 'idle'], ['alpha', 'gamma'], 'beta');
    await rows.untilMore(50);
    await table.grow(serverOf('beta'), rows);
    await expectNoRestart();
  });

  test('B is stopped while C is down: the consumer goes on from the slot on A', async ({ task }) => {
    await replicateTo('beta', 'alpha');
    const stopC = () => serverOf('gamma').stop();
    // While C is down, a file copy would wait for it: some replica is to be in service.
    const isCopied = method === 'file_copy';
    if (!isCopied) await stopC();
    const late = await makeLate('late2', 'beta', isCopied ? ['alpha', 'gamma'] : ['alpha']);
    if (isCopied) await stopC();
    await failOver(() => serverOf('beta').stop(), 'alpha');
    await serverOf('alpha').alterSystem({ synchronous_standby_names: '' });
    // Stopped, not killed: it has nothing that the others lack, and comes back as it is.
    await starts.again('beta', () => serverOf('beta').rejoin(serverOf('alpha'), 'plain'));
    await starts.again('gamma', () => serverOf('gamma').start());
    await untilUsable(['orders', 'idle', 'late2'], ['beta', 'gamma'], 'alpha');
    await expectAll('late2', late.since, 'alpha');
    await dropLate('late2', 'alpha', ['beta', 'gamma']);
    await table.grow(serverOf('alpha'), rows);
    await expectNoRestart();
    await report(task);
  });

  test('A is killed again: the consumer goes on from the slot on C, the former cascade', async ({ task }) => {
    if (method === 'native') await untilHandedOver(['orders', 'idle'], 'gamma', 'alpha');
    await serverOf('beta').follow(serverOf('gamma'));
    await untilUsable(['orders', 'idle'], ['beta', 'gamma'], 'alpha');
    await replicateTo('alpha', 'gamma');
    const late = await makeLate('late3', 'alpha', ['beta', 'gamma']);
    await failOver(() => serverOf('alpha').kill(), 'gamma');
    await expectAll('late3', late.since, 'gamma');
    await rows.stop();
    await untilNothingIsMissing();
    await untilUsable(['orders', 'idle'], ['beta'], 'gamma');
    await expectNoRestart();
    await report(task);
    const history = (await cluster().read()).history?.value ?? [];
    expect(history.map(({ timeline, newLeader }) => [timeline, newLeader])).toEqual([
      [1, 'beta'],
      [2, 'alpha'],
      [3, 'gamma'],
    ]);
  });

  test('the idle slot gives everything since it was made', async () => {
    await expectAll('idle', 0, 'gamma');
  });

  test('every row came as it was written, and only those came twice that were confirmed right before a failover', () => {
    expect(arrivals.missing(rows.acknowledged)).toEqual([]);
    expect(table.misread(arrivals.columns)).toEqual([]);
    const before = confirmedBeforeMs(arrivals.repeats, failoversAtMs);
    expect(Math.max(0, ...before)).toBeLessThan(duplicatesConfirmedWithinMs * slowdown());
  });

  test('a slot that was made under load was ready on every standby in time', () => {
    expect(slotReadyMs).toHaveLength(3);
    expect(Math.max(...slotReadyMs)).toBeLessThanOrEqual(slotReadyWithinMs[method] * slowdown());
  });
});
