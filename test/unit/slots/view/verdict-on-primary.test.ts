import { describe, expect, test } from 'vitest';
import type { StatusExtras } from '../../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import type { DeclaredSlot, LogicalSlot, PhysicalSlot, Slot, Verdict } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { verdictsOf } from '../../../../src/slots/view/verdict.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, aStatusWith, declared, statusKey } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, aPrimaryLook, aView, nowWallMs, someKeys } from '../../../support/turns.ts';

const usual = aView('alpha', { verdicts: [] });

/** Unless they are given, nothing is declared or published. */
function primary(
  slots: readonly Slot[],
  config: Partial<DynamicConfig> = {},
  status: Partial<StatusExtras> = {},
): View {
  return {
    ...usual,
    config: aConfig({ slots: new Map(), ...config }),
    consul: { ...usual.consul, keys: someKeys({ status: statusKey({ logical: new Map(), ...status }) }) },
    local: { ...usual.local, look: aPrimaryLook({ slots }) },
  };
}

const declaring = (slot: DeclaredSlot) => ({ slots: new Map([['orders', slot]]) });
const withoutLeaderKey = (view: View): View => ({ ...view, session: aView('beta', { verdicts: [] }).session });
const lost = { lost: new Map([['orders', { from: 0x2800n, why: 'it was dropped', atWallMs: nowWallMs }]]) };
const only = (verdict: object, position: bigint | null, type = 'logical') => [
  { slot: 'orders', type, verdict, position },
];
const notReady = (code: string) => ({ kind: 'not_ready', reason: { code } });

describe('a declared logical slot', () => {
  const config = declaring(declared);
  const awaiting = declaring({ ...declared, publications: ['sales'] });

  test('is ready at its position once it exists, whatever its publications', () => {
    expect(verdictsOf(primary([aLogicalSlot()], awaiting))).toEqual(only({ kind: 'ready' }, 0x3000n));
  });

  test('waits for the leader to create it', () => {
    expect(verdictsOf(primary([], config))).toEqual(only(notReady('not_created'), null));
    expect(verdictsOf(withoutLeaderKey(primary([], config)))).toEqual(only(notReady('not_created_by_leader'), null));
  });

  test('waits for its publications', () => {
    expect(verdictsOf(primary([], awaiting))).toMatchObject(only(notReady('awaits_publications'), null));
  });

  test('is lost if `status` says so, even while it waits for its publications', () => {
    const verdict = { kind: 'lost', reason: { code: 'changes_lost', why: 'it was dropped', from: 0x2800n } };
    expect(verdictsOf(primary([], awaiting, lost))).toEqual(only(verdict, null));
  });

  test('has no verdict while a physical slot has its name', () => {
    expect(verdictsOf(primary([aPhysicalSlot({ name: 'orders' })], config))).toEqual([]);
  });

  test.each<[string, Partial<LogicalSlot>, string]>([
    ['is not ready', {}, 'former_primary'],
    ['stays lost', { walStatus: 'lost' }, 'invalidated'],
  ])('%s on a primary that a later timeline has superseded', (_, slot, code) => {
    const view = withoutLeaderKey(primary([aLogicalSlot(slot)], config));
    const memory = { ...view.memory, lastStatus: aStatusWith({ timeline: 2 }) };
    expect(verdictsOf({ ...view, memory })).toMatchObject([{ verdict: { reason: { code } } }]);
  });
});

describe('an undeclared logical slot', () => {
  const ignoring = { ignoreSlots: [{ name: 'orders' }] };

  test('is unprotected, or excluded if an operator has chosen that', () => {
    expect(verdictsOf(primary([aLogicalSlot()]))).toMatchObject(
      only({ kind: 'unprotected', reason: { code: 'unprotected' } }, 0x3000n),
    );
    expect(verdictsOf(primary([aLogicalSlot()], ignoring))).toMatchObject(
      only({ kind: 'unprotected', reason: { code: 'excluded', by: 'ignore_slots' } }, 0x3000n),
    );
  });

  test('has one verdict if its consumer has recreated it after a loss', () => {
    expect(verdictsOf(primary([aLogicalSlot()], {}, lost))).toHaveLength(1);
  });

  test('is reported while its creation waits for transactions', () => {
    const view = primary([aLogicalSlot({ confirmedFlushLsn: null })]);
    expect(verdictsOf(view)).toEqual(only(notReady('being_created'), null));
  });

  test.each<[string, Partial<LogicalSlot>, Partial<DynamicConfig>]>([
    ['temporary', { temporary: true }, {}],
    ['a template', { name: templateName('shop') }, {}],
    ['excluded', {}, ignoring],
  ])('is not reported during its creation if it is %s', (_, slot, config) => {
    expect(verdictsOf(primary([aLogicalSlot({ confirmedFlushLsn: null, ...slot })], config))).toEqual([]);
  });
});

describe('a declared physical slot', () => {
  const config = declaring({ type: 'physical' });

  test.each<[string, Partial<PhysicalSlot>, Verdict]>([
    ['is ready if it reserves WAL', {}, { kind: 'ready' }],
    ['is not ready otherwise', { restartLsn: null }, { kind: 'not_ready', reason: { code: 'no_wal_reserved' } }],
    ['is lost with its WAL', { walStatus: 'lost' }, { kind: 'lost', reason: { code: 'wal_removed' } }],
    [
      'is lost for the cause that PostgreSQL gives',
      { walStatus: 'lost', invalidation: 'idle_timeout' },
      { kind: 'lost', reason: { code: 'invalidated', on: null, by: 'idle_timeout' } },
    ],
  ])('%s', (_, over, verdict) => {
    const slot = aPhysicalSlot({ name: 'orders', ...over });
    expect(verdictsOf(primary([slot], config))).toEqual(only(verdict, slot.restartLsn, 'physical'));
  });

  test('is not ready before it is created', () => {
    expect(verdictsOf(primary([], config))).toEqual(only(notReady('not_created'), null, 'physical'));
  });

  test('leaves the verdict to a logical slot of its name, but not to one of another name', () => {
    const typesWith = (name: string) =>
      verdictsOf(primary([aLogicalSlot({ name, confirmedFlushLsn: null })], config)).map(({ type }) => type);
    expect(typesWith('orders')).toEqual(['logical']);
    expect(typesWith('bills')).toEqual(['logical', 'physical']);
  });
});

describe('the list of verdicts', () => {
  const slots = ['bills', 'orders', 'audit'].map((name) => aLogicalSlot({ name }));
  const before = verdictsOf(primary(slots));
  const next = (now: readonly Slot[]) => verdictsOf({ ...primary(now), verdicts: before });

  test('is sorted by name', () => {
    expect(before.map(({ slot }) => slot)).toEqual(['audit', 'bills', 'orders']);
  });

  test('is the same object while nothing changes', () => {
    expect(next(slots)).toBe(before);
  });

  test.each<[string, Partial<LogicalSlot>]>([
    ['position', { confirmedFlushLsn: 0x3001n }],
    ['verdict', { plugin: 'wal2json' }],
  ])('replaces only the entry whose %s has changed', (_, change) => {
    const now = next(slots.map((slot) => (slot.name === 'bills' ? { ...slot, ...change } : slot)));
    expect(now.map((found, at) => found === before[at])).toEqual([true, false, true]);
  });

  test('loses its last entry with that slot', () => {
    expect(next(slots.filter(({ name }) => name !== 'orders'))).toEqual(before.slice(0, 2));
  });

  test('is empty while the server does not answer', () => {
    const local = { ...usual.local, contact: { kind: 'broken', sinceMs: 0, why: 'no answer' } } as const;
    expect(verdictsOf({ ...usual, local, verdicts: before })).toEqual([]);
  });
});
