import { describe, expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { View } from '../../../../src/turn/view.ts';
import { actionsOf, after, done, later, statusKey, withLook } from '../../../support/situations.ts';
import {
  aLedger,
  aLogicalSlot,
  aPosition,
  aPrimaryLook,
  aStandbyLook,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

const copy = aLogicalSlot({ confirmedFlushLsn: 0x2800n });
const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
const advancesOf = (view: View) => actionsOf(view, 'advance_logical_slot');
const seeing = (view: View, look: ServerLook) => after(view, [{ kind: 'look', startedAtMs: view.nowMs, look }]);

/** A standby whose copy is behind, and whose allowance is spent. */
function standby(look: Partial<ServerLook> = {}, keys = someKeys()): View {
  const view = after(withLook('beta', { slots: [copy], ...look }), [{ kind: 'keys', keys }]);
  return {
    ...view,
    local: { ...view.local, walArrivedAtMs: nowMs },
    memory: { ...view.memory, readsPaidUntilMs: nowMs + 3_600_000 },
  };
}

const leaderless = someKeys({ leader: null });

describe('the catch-up on a standby', () => {
  const catchUp = { ...advance, catchUp: 'standby' } as const;

  test('begins when the stream ends or the leader is gone', () => {
    expect(advancesOf(standby())).toEqual([]);
    expect(advancesOf(standby({ receiver: null }))).toEqual([catchUp]);
    expect(advancesOf(standby({}, leaderless))).toEqual([catchUp]);
  });

  test('is not made for a standby that follows a running primary through the archive', () => {
    const view = standby({ receiver: null });
    expect(advancesOf({ ...view, local: { ...view.local, walArrivedAtMs: nowMs - 60_000 } })).toEqual([]);
  });

  test('stays within the WAL that is known to be of the published timeline', () => {
    expect(advancesOf(standby({ replayedLsn: 0x2900n }, leaderless))).toEqual([{ ...catchUp, target: 0x2900n }]);
    expect(advancesOf(standby({ timeline: 2 }, leaderless))).toEqual([]);
    expect(advancesOf(standby({ timelineMayBeStale: true }, leaderless))).toEqual([]);
  });

  test("leaves a consumer's own slot of the same name alone", () => {
    const view = standby({ versionNum: 180000 }, leaderless);
    expect(advancesOf({ ...view, ledger: aLedger('beta', { clusterSlots: [] }) })).toEqual([]);
    expect(advancesOf({ ...view, ledger: null })).toEqual([]);
  });

  test('proves that the consumer has the changes, in case the next primary publishes a lower position', () => {
    const caughtUp = after(standby({}, leaderless), [done(catchUp, aPosition(0x3000n), 0, nowMs)]);
    const status = statusKey({ timeline: 2 }, { slots: new Map([['orders', 0x2800n]]) });
    const followed = after(caughtUp, [{ kind: 'keys', keys: someKeys({ status }) }]);
    expect(followed.ledger?.slots.get('orders')?.consumedTo).toBe(0x3000n);
  });
});

describe('the catch-up after a promotion', () => {
  const catchUp = { ...advance, catchUp: 'promoted' } as const;
  const primaryLook = (slot = copy) => aPrimaryLook({ timeline: 2, slots: [slot] });
  const promoted = ({ before = standby(), slot = copy, parting = 0x5000n, parent = 1 } = {}): View => {
    const view = seeing(seeing(before, before.local.look!), primaryLook(slot));
    const history = { timeline: 2, switches: [{ timeline: parent, lsn: parting, reason: '' }] };
    return { ...view, local: { ...view.local, history } };
  };

  test('moves a slot to the published position, but never beyond the point where the timelines part', () => {
    expect(advancesOf(promoted())).toEqual([catchUp]);
    expect(advancesOf(promoted({ parting: 0x2900n }))).toEqual([{ ...catchUp, target: 0x2900n }]);
    expect(advancesOf(promoted({ parting: 0x2800n }))).toEqual([]);
  });

  test('needs to know that point', () => {
    const view = promoted();
    expect(advancesOf({ ...view, local: { ...view.local, history: null } })).toEqual([]);
    expect(advancesOf(promoted({ parent: 0 }))).toEqual([]);
  });

  test('leaves a slot alone that is in use, or was not a sound copy', () => {
    expect(advancesOf(promoted({ slot: { ...copy, active: true } }))).toEqual([]);
    const unprotected = standby({ settings: { ...aStandbyLook().settings, hotStandbyFeedback: false } });
    expect(advancesOf(promoted({ before: unprotected }))).toEqual([]);
  });

  test('ends after some seconds, and does not begin what would take longer', () => {
    expect(advancesOf(later(promoted(), 4_000))).toEqual([]);
    const far = 5n << 30n;
    const keys = someKeys({ status: statusKey({}, { slots: new Map([['orders', far]]) }) });
    expect(advancesOf(promoted({ before: standby({}, keys), parting: far }))).toEqual([]);
  });

  test("is not taken for the consumer's return", () => {
    const at = (confirmedFlushLsn: bigint) => seeing(promoted(), primaryLook({ ...copy, confirmedFlushLsn }));
    expect(at(0x3000n).memory.arrivals?.awaited.has('orders')).toBe(true);
    expect(at(0x3001n).memory.arrivals?.awaited.has('orders')).toBe(false);
  });
});
