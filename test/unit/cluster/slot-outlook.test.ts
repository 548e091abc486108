import { describe, expect, test } from 'vitest';
import { fateOf, isHarmless, type SlotOutcome, slotsOn } from '../../../src/cluster/slot-outlook.ts';
import { muchBytes } from '../../../src/cluster/standby-position.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import type { Reason } from '../../../src/domain/reason.ts';
import type { SlotVerdict, Verdict } from '../../../src/domain/slot.ts';
import type { TableSync, TableSyncStage } from '../../../src/domain/table-sync.ts';
import { reports, statusKey } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, because, sessionOf, someKeys } from '../../support/turns.ts';

function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, more), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

function withCopy(over: Partial<SlotVerdict> = {}): Pick<Member, 'slots'> {
  const copy: SlotVerdict = { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n, ...over };
  return { slots: new Map([[copy.slot, copy]]) };
}

const onBeta = (beta: Partial<Member>, over: Partial<ClusterKeys> = {}) =>
  slotsOn(keysWith({ alpha: {}, beta }, over), 'beta');
const reason = because('it waits');
const notReady = (why: Reason): Verdict => ({ kind: 'not_ready', reason: why });
const gate = { setting: 'synchronized_standby_slots', slots: ['alpha'] } as const;

describe('after a failover, a slot', () => {
  test.for<[string, string, Partial<SlotVerdict>, SlotOutcome]>([
    ['would survive', 'is ready', {}, 'goes_on'],
    ['might miss changes', 'is ahead', { verdict: { kind: 'ahead', reason } }, 'gap'],
    ['might miss changes', 'is not ready', { verdict: notReady(reason) }, 'gap'],
    ['would be lost', 'has not been made', { verdict: notReady(reason), position: null }, 'lost'],
    ['would be lost', 'is not reported', { slot: 'other' }, 'lost'],
    [
      'would be lost',
      'is about to be invalidated',
      { verdict: notReady({ code: 'past_wal_limit', start: 0n, held: 2n, allowed: 1n }) },
      'lost',
    ],
    ['would be lost', 'is invalid', { verdict: { kind: 'lost', reason } }, 'lost'],
    ['would be lost', 'is an orphan', { verdict: { kind: 'orphan', reason } }, 'lost'],
    ['would deliver nothing', 'waits for a standby', { verdict: notReady({ code: 'gate_blocks', ...gate }) }, 'gap'],
    [
      'would deliver nothing',
      'waits for the former primary',
      { verdict: notReady({ code: 'gate_awaits_primary', ...gate }) },
      'gap',
    ],
  ])('%s if its copy %s', ([fate, , copy, outcome]) => {
    const slots = onBeta(withCopy(copy));
    expect(slots).toMatchObject([{ slot: 'orders', on: 'beta', outcome }]);
    expect(slots.map(fateOf)).toEqual([fate]);
    expect(slots.map(isHarmless)).toEqual([outcome === 'goes_on']);
  });

  test("that is unprotected would be lost, for the primary's reason", () => {
    const alpha = withCopy({ slot: 'scratch', verdict: { kind: 'unprotected', reason } });
    const status = statusKey({ unprotected: new Map([['scratch', 0x3000n]]) });
    expect(slotsOn(keysWith({ alpha, beta: {} }, { status }), 'beta')).toMatchObject([
      { slot: 'orders', outcome: 'goes_on' },
      { slot: 'scratch', outcome: 'lost', reason },
    ]);
  });

  test('that the primary has invalidated is not at stake', () => {
    const logical = reports(['orders', aLogicalReport({ invalidation: 'wal_removed' })]);
    expect(onBeta({}, { status: statusKey({ logical }) })).toEqual([]);
  });
});

describe("a standby's slots", () => {
  test('are sorted by name', () => {
    const logical = reports(...['bills', 'orders', 'audit'].map((slot) => [slot, aLogicalReport()] as const));
    expect(onBeta({}, { status: statusKey({ logical }) }).map(({ slot }) => slot)).toEqual([
      'audit',
      'bills',
      'orders',
    ]);
  });

  test('are unknown while its server is down', () => {
    expect(onBeta({ state: 'stopped' })).toEqual([]);
  });

  test("are not judged by a former leader's status", () => {
    expect(onBeta({}, { status: statusKey({ term: 29 }) })).toEqual([]);
  });

  test('have their last verdicts while there is no leader', () => {
    const beta = { slots: new Map(), lastSlots: withCopy().slots };
    expect(onBeta(beta, { leader: null })).toMatchObject([{ slot: 'orders', outcome: 'goes_on' }]);
  });

  test("get the hint for the standby's problem only if they are at risk", () => {
    const extras = { ...aMember('beta').extras!, problems: ['hot_standby_feedback'] };
    expect(onBeta({ extras, ...withCopy({ verdict: notReady(reason) }) })[0]?.fix).not.toBeNull();
    expect(onBeta({ extras })[0]?.fix).toBeNull();
  });
});

describe('a ready copy that is behind its consumer', () => {
  const gibibyte = 1024n ** 3n;
  const position = 8n * gibibyte;

  interface Lag {
    readonly bytes: bigint;
    readonly copy?: Partial<SlotVerdict>;
    /** Of the slot on the primary; by default the position of the copy. */
    readonly restartLsn?: bigint;
    /** By default the standby has all that the consumer has confirmed. */
    readonly receiveLsn?: bigint;
  }

  function outlookWith({ bytes, copy, restartLsn = position, receiveLsn = position + bytes }: Lag) {
    const logical = reports(['orders', aLogicalReport({ restartLsn })]);
    const status = statusKey({ logical }, { slots: new Map([['orders', position + bytes]]) });
    return onBeta({ ...withCopy({ position, ...copy }), receiveLsn }, { status })[0]!;
  }
  const native = { method: 'native' } as const;

  test.for<[SlotOutcome, string, Lag]>([
    ['goes_on', 'the catch-up advances it', { bytes: gibibyte }],
    ['repeats', 'it is too far behind for the catch-up', { bytes: 5n * gibibyte }],
    ['repeats', 'an advance would read too much WAL before its position', { bytes: gibibyte, restartLsn: gibibyte }],
    ['goes_on', 'it is synchronized natively, and is 16 MB behind', { bytes: muchBytes, copy: native }],
    ['repeats', 'it is synchronized natively, and is further behind', { bytes: muchBytes + 1n, copy: native }],
    ['goes_on', "only the standby's key is old", { bytes: 5n * gibibyte, receiveLsn: position }],
  ])('has the outcome %s if %s', ([outcome, , lag]) => {
    expect(outlookWith(lag).outcome).toBe(outcome);
  });

  test('loses nothing, and says how much would be sent again', () => {
    const found = outlookWith({ bytes: 5n * gibibyte });
    expect(found.reason).toEqual({ code: 'far_behind', bytes: 5n * gibibyte });
    expect(isHarmless(found)).toBe(true);
  });

  test('is not said to repeat changes if the leader has published no position for it', () => {
    const member = { ...withCopy({ position }), receiveLsn: position + 5n * gibibyte };
    expect(onBeta(member, { status: statusKey({}, { slots: new Map() }) })).toMatchObject([{ outcome: 'goes_on' }]);
  });

  test('does not share the catch-up with a copy that needs no advance', () => {
    const logical = reports(
      ['bills', aLogicalReport({ restartLsn: position - 2n * gibibyte })],
      ['orders', aLogicalReport({ restartLsn: position })],
    );
    const receiveLsn = position + 3n * gibibyte;
    const confirmed = new Map([
      ['bills', position],
      ['orders', receiveLsn],
    ]);
    const slots = new Map([...withCopy({ slot: 'bills', position }).slots, ...withCopy({ position }).slots]);
    expect(onBeta({ slots, receiveLsn }, { status: statusKey({ logical }, { slots: confirmed }) })).toMatchObject([
      { slot: 'bills', outcome: 'goes_on' },
      { slot: 'orders', outcome: 'goes_on' },
    ]);
  });

  test("survives if the consumer's position is not published", () => {
    expect(onBeta({}, { status: statusKey({}, { slots: new Map() }) })).toMatchObject([{ outcome: 'goes_on' }]);
  });
});

describe('a table synchronization slot', () => {
  const slot = 'pg_1_sync_2_3';

  function outlookIn(stage: TableSyncStage, readyTableSyncs: readonly string[] = []) {
    const sync: TableSync = {
      stage,
      sinceWallMs: 0,
      database: 'shop',
      plugin: 'pgoutput',
      failover: false,
      position: 0x3000n,
      catalogXmin: 700,
    };
    const extras = { ...aMember('beta').extras!, readyTableSyncs };
    const status = statusKey({ tableSyncs: new Map([[slot, sync]]) });
    return onBeta({ extras }, { status }).find((found) => found.slot === slot);
  }

  test('starts again if its table is still being copied', () => {
    expect(outlookIn('copying')).toMatchObject({ outcome: 'repeats', reason: { isCopying: true } });
  });

  test('survives with a ready copy', () => {
    expect(outlookIn('overdue', [slot])).toMatchObject({ outcome: 'goes_on', reason: null });
  });

  test('would be lost without one, which affects the health only once it is overdue', () => {
    const lost = { outcome: 'lost', reason: { isCopying: false } };
    expect(outlookIn('catching_up')).toMatchObject({ ...lost, isBrief: true });
    expect(outlookIn('overdue')).toMatchObject(lost);
    expect(outlookIn('overdue')).not.toHaveProperty('isBrief');
  });
});
