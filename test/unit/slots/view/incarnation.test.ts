import { describe, expect, test } from 'vitest';
import type { LogicalSlotReport } from '../../../../src/domain/cluster.ts';
import type { LedgerSlot } from '../../../../src/domain/local.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { stuckNativeSlots } from '../../../../src/slots/plan/native-copies.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import type { View } from '../../../../src/turn/view.ts';
import { nativeKeys, type NativeSituation, onPrimary, onStandby } from '../../../support/native.ts';
import { after, done, kindsOf, later } from '../../../support/situations.ts';
import { aLedger, aLogicalSlot } from '../../../support/turns.ts';

/** `ready`, the code of the reason for `not_ready`, or the kind of any other verdict. */
function verdictIn({ verdicts }: View): string | undefined {
  const verdict = verdicts.find(({ slot }) => slot === 'orders')?.verdict;
  return verdict?.kind === 'not_ready' ? verdict.reason.code : verdict?.kind;
}

function ledgerWith(incarnation: bigint | null) {
  const orders: LedgerSlot = { made: false, decodable: true, firstRestartLsn: 0x1000n, incarnation, identity: null };
  return { ledger: aLedger('beta', { slots: new Map([['orders', orders]]) }) };
}

/** The slot was recreated at 0/2800, and its consumer is at 0/3000. The copy still restarts at 0/2000. */
const recreated = { incarnation: 0x2800n, restartLsn: 0x27c8n };

const methods = [
  ['a file copy', 150_014, false],
  ['a template copy', 160_010, false],
  ['a synchronized slot', 170_010, true],
] as const;

describe.each(methods)('%s', (_method, versionNum, synced) => {
  const situation = (report: Partial<LogicalSlotReport>, slot: Partial<LogicalSlot>): NativeSituation => ({
    report: { failover: synced, ...report },
    slots: [aLogicalSlot({ synced, failover: synced, ...slot })],
    look: { versionNum },
  });
  const standby = (report: Partial<LogicalSlotReport>, slot: Partial<LogicalSlot> = {}, more: NativeSituation = {}) =>
    onStandby({ ...situation(report, slot), ...more });

  test.each([
    ['an earlier incarnation', 0x1000n],
    ['an unknown incarnation', null],
  ])('of %s is ready only once it needs nothing from before the present one', (_what, known) => {
    const view = ledgerWith(known);
    expect(verdictIn(standby(recreated, {}, { view }))).toBe('older_than_source');
    expect(verdictIn(standby(recreated, { restartLsn: 0x27c8n }, { view }))).toBe('ready');
  });

  test('stays ready when the slot on the primary moves on', () => {
    const slot = { restartLsn: 0x27c8n };
    const keys = nativeKeys(situation({ ...recreated, restartLsn: 0x2f00n }, slot));
    expect(verdictIn(after(standby(recreated, slot), [{ kind: 'keys', keys }]))).toBe('ready');
  });

  test('is not replaced if a release left no incarnation in the ledger', () => {
    const view = later(standby({}, {}, { view: ledgerWith(null), failoverSlots: { restart: 'allow' } }), 11_000);
    expect(view.ledger?.slots.get('orders')?.incarnation).toBe(0x1000n);
    for (const kind of ['drop_slot', 'take_turn', 'copy_slots']) expect(kindsOf(view)).not.toContain(kind);
  });

  test('is not ready at a position before the creation of the slot', () => {
    const view = ledgerWith(recreated.incarnation);
    expect(verdictIn(standby(recreated, { confirmedFlushLsn: 0x27ffn }, { view }))).toBe('older_than_source');
    expect(verdictIn(standby(recreated, { confirmedFlushLsn: 0x2800n }, { view }))).toBe('ready');
    const setBack = standby(recreated, { confirmedFlushLsn: 0x27ffn }, { view, position: 0x27ffn });
    expect(verdictIn(setBack)).toBe('ready');
  });

  test('is not ready while it alone exceeds max_slot_wal_keep_size', () => {
    const limited = { settings: { maxSlotWalKeepBytes: 0x100n, walSegmentBytes: 0x100 } };
    expect(verdictIn(standby({ restartLsn: 0x2f00n }, {}, limited))).toBe('too_much_wal');
    expect(verdictIn(standby({}, {}, limited))).toBe('past_wal_limit');
  });

  test.each([[{ plugin: 'wal2json' }], [{ database: 'crm' }], [{ twoPhase: true }]])(
    'is not ready for %o',
    (report) => {
      expect(verdictIn(standby(report))).not.toBe('ready');
    },
  );

  const twoPhase = { twoPhase: true, twoPhaseAt: 0x2800n };

  test.each([
    ['the same two_phase_at', { twoPhaseAt: 0x2800n }, true],
    ['none', { twoPhaseAt: 0n }, false],
    ['an earlier one', { twoPhaseAt: 0x1800n }, false],
    ['an unknown one', {}, false],
    ['a later one', { twoPhaseAt: 0x2900n, restartLsn: 0x2800n }, false],
    ['another one that it has passed', { twoPhaseAt: 0n, restartLsn: 0x2800n }, true],
    ['none, and nothing prepared before it', { twoPhaseAt: 0n, noPrepareBefore: 0x2800n }, true],
    ['none, and a transaction prepared before it', { twoPhaseAt: 0n, noPrepareBefore: 0x2700n }, false],
  ])('with two_phase and %s', (_what, slot, isReady) => {
    expect(verdictIn(standby(twoPhase, { twoPhase: true, ...slot })) === 'ready').toBe(isReady);
  });

  // PostgreSQL 17 leaves 0 in a slot that it synchronizes. Any other slot may have a later value than the primary's.
  test.each([0n, 0x2800n])('with an unreadable two_phase_at is ready beyond %s only if synchronized', (twoPhaseAt) => {
    const view = standby({ twoPhase: true, twoPhaseAt }, { twoPhase: true, restartLsn: 0x2800n });
    expect(verdictIn(view)).toBe(synced ? 'ready' : 'two_phase_at_differs');
    for (const kind of ['drop_slot', 'take_turn', 'copy_slots']) expect(kindsOf(view)).not.toContain(kind);
  });

  test('keeps its own two_phase_at under a leader that publishes none', () => {
    expect(verdictIn(standby({ twoPhase: true }, twoPhase))).toBe('ready');
  });
});

describe('a synchronized slot', () => {
  test('without two_phase_at must pass the end of the WAL if the leader publishes none', () => {
    const at = (restartLsn: bigint) => {
      const slot = aLogicalSlot({
        synced: true,
        twoPhase: true,
        twoPhaseAt: 0n,
        restartLsn,
        confirmedFlushLsn: 0x5000n,
      });
      return verdictIn(onStandby({ report: { twoPhase: true }, position: 0x5000n, slots: [slot] }));
    };
    expect([at(0x4fffn), at(0x5000n)]).toEqual(['two_phase_at_differs', 'ready']);
  });

  describe('without two_phase_at', () => {
    /** Whether it is to be replaced after so many seconds, if its consumer last moved `idleSeconds` before. */
    function isReplaced(slot: Partial<LogicalSlot>, seconds: number, idleSeconds = 1): boolean {
      const situation: NativeSituation = {
        report: { twoPhase: true, twoPhaseAt: 0x2800n },
        slots: [aLogicalSlot({ synced: true, twoPhase: true, twoPhaseAt: 0n, ...slot })],
      };
      const keys = nativeKeys({ ...situation, position: 0x3100n });
      const moved = after(later(onStandby(situation), (seconds - idleSeconds) * 1_000), [{ kind: 'keys', keys }]);
      const view = later(moved, idleSeconds * 1_000);
      return stuckNativeSlots(view, view.local.look!).length > 0;
    }

    test('is replaced by a file copy after 10 s if a PREPARE was found, although its consumer moves', () => {
      const found = { noPrepareBefore: 0x2700n };
      expect([isReplaced(found, 9), isReplaced(found, 10)]).toEqual([false, true]);
    });

    test('otherwise waits for a consumer that moves, unless the restart position stands still for 5 minutes', () => {
      expect([isReplaced({}, 299), isReplaced({}, 300), isReplaced({}, 20, 10)]).toEqual([false, true, true]);
      expect(isReplaced({ noPrepareBefore: 0x2700n, confirmedFlushLsn: 0x2700n }, 20)).toBe(false);
    });
  });

  test('is compared again with a slot that was recreated at an earlier position', () => {
    const keys = nativeKeys({ report: { incarnation: 0x1800n }, position: 0x2800n });
    expect(verdictIn(onStandby())).toBe('ready');
    expect(verdictIn(after(onStandby(), [{ kind: 'keys', keys }]))).toBe('published_behind');
  });
});

test('a file copy belongs to the incarnation for which it was planned', () => {
  const slots = [{ name: 'orders', database: 'shop', plugin: 'pgoutput', incarnation: 0x1000n }];
  const copy = done(
    { kind: 'copy_slots', session: 's', request: { primaryUrl: '', slots, replace: [] } },
    { copied: [{ name: 'orders', restartLsn: 0x2000n, snapshot: 'copied' }], skipped: [], downMs: 200 },
  );
  const view = after(onStandby({ report: recreated, slots: [] }), [copy]);
  expect(view.ledger?.slots.get('orders')?.incarnation).toBe(0x1000n);
});

test.each([
  ['was invalidated', { invalidation: 'wal_removed' }, 0x4000n],
  ['had another plugin', { plugin: 'wal2json' }, 0x4000n],
  ['only moved', {}, 0x1000n],
])('a leader that cannot read identities judges by the slot before: it %s', (_what, was, incarnation) => {
  const config = { slots: new Map([['orders', { type: 'logical', database: 'shop', plugin: 'pgoutput' } as const]]) };
  const view = onPrimary({
    config,
    slots: [aLogicalSlot({ identity: null, ...was })],
    view: { ledger: aLedger('alpha', { slots: new Map() }) },
  });
  const look = { ...view.local.look!, slots: [aLogicalSlot({ identity: null, confirmedFlushLsn: 0x4000n })] };
  const next = after(view, [
    { kind: 'keys', keys: nativeKeys({ config }) },
    { kind: 'look', startedAtMs: view.nowMs, look },
  ]);
  expect(wantedStatus(next)?.extras?.logical.get('orders')?.incarnation).toBe(incarnation);
});
