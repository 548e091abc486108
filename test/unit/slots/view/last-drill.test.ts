import { describe, expect, test } from 'vitest';
import { wantedMember } from '../../../../src/agent/plan/publish.ts';
import { slotRows } from '../../../../src/commands/slots/slot-rows.ts';
import { slotLines, slotsDocument } from '../../../../src/commands/slots/slots.ts';
import { readSlotVerdict, slotVerdictToJson } from '../../../../src/consul/codec/slot-reports.ts';
import { saidVerdict } from '../../../../src/domain/check.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { DrillRecord, DrillRecords } from '../../../../src/domain/last-drill.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { unfitBecause, unreadySlots } from '../../../../src/manage/plan/fitness.ts';
import { describeDrill } from '../../../../src/report/summaries/drills.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, term, vacantKeys } from '../../../support/lead.ts';
import { actionsOf, after, withLook } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aStandbyLook,
  aStatus,
  aView,
  nowMs,
  nowWallMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const hourMs = 3_600_000;
const atWallMs = nowWallMs - 3 * hourMs;

function drilled(over: Partial<DrillRecord> = {}, slot = 'orders'): DrillRecords {
  const copy = { identity: 'orders#1', incarnation: 0x1000n };
  const found = {
    outcome: 'not_usable',
    reason: 'no such file',
    transactions: 0,
    plugin: null,
    maxWalBytes: 0,
  } as const;
  return { kind: 'read', slots: new Map([[slot, { ...copy, ...found, atWallMs, ...over }]]) };
}

const passed = drilled({ outcome: 'identical', reason: null, transactions: 12 });

function standby(drills: DrillRecords, copy: Partial<LogicalSlot> = {}, over: Partial<View> = {}): View {
  return withLook('beta', { drills, slots: [aLogicalSlot(copy)] }, over);
}

const orders = ({ verdicts }: Pick<View, 'verdicts'>) => verdicts.find(({ slot }) => slot === 'orders')!;

describe('a failed drill overrides ready', () => {
  test.each([
    ['not_usable', 'in the last drill, it was not usable after the promotion: no such file'],
    ['different', "in the last drill, its output differed from the primary's: no such file"],
  ] as const)('if its outcome is %s', (outcome, reason) => {
    const { verdict, drill } = orders(standby(drilled({ outcome })));
    expect(saidVerdict(verdict)).toEqual({ kind: 'not_ready', code: 'drill_failed', reason });
    expect(drill).toEqual({ outcome, atWallMs, transactions: 0 });
  });

  test('if the stored results cannot be read', () => {
    const { verdict } = orders(standby({ kind: 'unreadable', why: 'the file is damaged' }));
    expect(saidVerdict(verdict).reason).toBe('the result of the last drill cannot be read: the file is damaged');
  });

  test('if the identity of the copy is unknown', () => {
    expect(orders(standby(drilled(), { identity: null })).verdict.kind).toBe('not_ready');
  });

  test.each([
    'the copy on this standby is not complete yet, and a promotion would drop it',
    "the server's user lacks a permission for pg_logical/snapshots",
  ])('unless 0.3.0 stored it for a state of the standby: %s', (reason) => {
    expect(orders(standby(drilled({ reason }))).verdict.kind).toBe('ready');
  });

  test('but no other verdict', () => {
    expect(saidVerdict(orders(standby(drilled(), { walOnDisk: false })).verdict).code).toBe('wal_missing');
  });

  test('also in the verdicts that are remembered without a leader', () => {
    const look = aStandbyLook({ drills: drilled() });
    const view = after(aView('beta'), [
      { kind: 'tick' },
      { kind: 'keys', keys: someKeys({ leader: null }) },
      { kind: 'look', look, startedAtMs: nowMs + 250 },
    ]);
    expect(saidVerdict(orders(view.memory.asStandby!).verdict).code).toBe('drill_failed');
  });
});

test('a failure for damaged WAL ends when the copy no longer needs that WAL', () => {
  const restartLsn = aLogicalSlot().restartLsn!;
  expect(orders(standby(drilled({ damagedBefore: restartLsn + 1n }))).verdict.kind).toBe('not_ready');
  expect(orders(standby(drilled({ damagedBefore: restartLsn })))).toEqual(orders(aView('beta')));
});

test('a passed drill is shown, and makes no slot ready', () => {
  expect(orders(standby(passed))).toMatchObject({ verdict: { kind: 'ready' }, drill: { transactions: 12 } });
  expect(orders(standby(passed, { confirmedFlushLsn: 0x3001n })).verdict.kind).toBe('ahead');
});

test.each<[string, View]>([
  ['of another slot', standby(drilled({}, 'bills'))],
  ['of a copy that has been replaced', standby(drilled({ identity: 'orders#0' }))],
  ['of an earlier slot of that name', standby(drilled({ incarnation: 0x800n }))],
])('a drill belongs to the copy that was drilled: one %s does not apply', (_title, view) => {
  expect(orders(view)).toEqual(orders(aView('beta')));
});

test('an agent that starts without a leader counts a failed drill in its bid, but is not excluded by it', () => {
  const bidder = (drills: DrillRecords): View => {
    const view = managed('beta', {
      keys: vacantKeys(),
      config: leadConfig({ promotionGuard: 'require' }),
      look: { receiver: null, drills },
      lead: { vacant: { sinceMs: nowMs, after: term } },
    });
    return { ...view, memory: { ...view.memory, lastStatus: aStatus() } };
  };
  expect([unreadySlots(bidder(passed)), unreadySlots(bidder(drilled()))]).toEqual([0, 1]);
  expect(unfitBecause(bidder(drilled()))).toBeNull();
});

describe('the member key', () => {
  const keysOf = (view: View): ClusterKeys => {
    const members = new Map(someKeys().members);
    return someKeys({ members: members.set('beta', aKey(wantedMember(view, []), { session: sessionOf('beta') })) });
  };

  test('is written at once after a drill that leaves the verdict as it is', () => {
    const { consul, memory } = aView('beta');
    const over = {
      consul: { ...consul, keys: keysOf(aView('beta')) },
      memory: { ...memory, memberWrittenAtMs: nowMs },
    };
    expect(actionsOf(withLook('beta', { slots: [aLogicalSlot()] }, over), 'publish_member')).toEqual([]);
    expect(actionsOf(standby(passed, {}, over), 'publish_member')).toHaveLength(1);
  });

  test('keeps the verdict if its drill is unreadable', () => {
    const found = orders(standby(passed));
    const complaints: string[] = [];
    const read = (over: object) =>
      readSlotVerdict(
        { ...slotVerdictToJson(found), ...over },
        'orders',
        (place) => void complaints.push(place),
        'orders',
      );
    expect([read({}), complaints]).toEqual([found, []]);
    expect(read({ drill: { outcome: 'identical', transactions: 1, at_ms: 9e15 } })).toEqual(orders(aView('beta')));
    expect(complaints).toContain('orders.drill');
  });

  test('gives `slots` the outcome and its age', () => {
    const keys = keysOf(standby(passed));
    const lines = slotLines(slotRows(keys), { colour: false, columns: null }, nowWallMs);
    expect(lines.find((line) => /orders.*beta/.test(line))).toMatch(/\| identical, 3 h ago +\|$/);
    const drill = { outcome: 'identical', transactions: 12, at: '2026-01-02T00:04:05.000Z', age_seconds: 10_800 };
    expect(slotsDocument(keys, nowWallMs)['slots']).toContainEqual(expect.objectContaining({ member: 'beta', drill }));
  });
});

test.each([
  [-hourMs, 'just now'],
  [90_000, '1 min ago'],
  [47.9 * hourMs, '47 h ago'],
  [48 * hourMs, '2 days ago'],
])('an age of %i ms is shown as %s', (ageMs, age) => {
  expect(describeDrill({ outcome: 'not_usable', atWallMs, transactions: 0 }, atWallMs + ageMs)).toBe(
    `not usable, ${age}`,
  );
});
