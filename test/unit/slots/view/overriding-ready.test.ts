import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../src/domain/action.ts';
import type { DrillRecord, DrillRecords } from '../../../../src/domain/last-drill.ts';
import type { Reason } from '../../../../src/domain/reason.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { SlotVerdict, Verdict } from '../../../../src/domain/slot.ts';
import { deniedFileOf, isSound, withEvidence, withoutPastObstacle } from '../../../../src/slots/view/evidence.ts';
import { drillFailureOf, withLastDrill } from '../../../../src/slots/view/last-drill.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aStatusWith, failuresOf, reports } from '../../../support/situations.ts';
import { aLogicalReport, aLogicalSlot, aPhysicalSlot, aStandbyLook, aStatus, aView } from '../../../support/turns.ts';

const usual = aView('beta', { verdicts: [] });
const { settings } = aStandbyLook();

const found = (verdict: Verdict): SlotVerdict => ({ slot: 'orders', type: 'logical', verdict, position: 0x3000n });
const ready = found({ kind: 'ready' });
const notReady = (reason: Reason): SlotVerdict => found({ kind: 'not_ready', reason });

function drills(over: Partial<DrillRecord> = {}): DrillRecords {
  const record: DrillRecord = {
    identity: 'orders#1',
    incarnation: 0x1000n,
    outcome: 'different',
    reason: 'a row is missing',
    atWallMs: 1,
    transactions: 0,
    plugin: null,
    maxWalBytes: 0,
    ...over,
  };
  return { kind: 'read', slots: new Map([['orders', record]]) };
}

const drilled = { drills: drills() };
const denied = { unreadableFile: { path: 'pg_logical/snapshots', neededUpTo: 0x2000n } };
const limited = { settings: { ...settings, maxSlotWalKeepBytes: 0x1000n, walSegmentBytes: 0x1000 } };
const unread = { memory: { ...usual.memory, slots: new Map() } };
const undecodable = { failures: failuresOf([['advance_logical_slot:orders', { decodingError: 'bad record' }]]) };

function judged(look: Partial<ServerLook>, view: Partial<View> = {}, consulted = { reads: true, drills: true }) {
  return withEvidence(ready, { ...usual, ...view }, aStandbyLook(look), consulted).verdict;
}

describe('a fault of the copy is never hidden by an obstacle that leaves it sound', () => {
  test.each<[string, string, boolean, Partial<ServerLook>, Partial<View>]>([
    ['a missing read', 'not_read', true, {}, unread],
    ['the WAL limit and a missing read', 'past_wal_limit', true, limited, unread],
    ['a failed drill and a missing read', 'drill_failed', false, drilled, unread],
    ['a failed drill and the WAL limit', 'drill_failed', false, { ...drilled, ...limited }, {}],
    ['a decoding error and the WAL limit', 'decoding_fails', false, limited, undecodable],
    ['an unreadable file and a decoding error', 'file_unreadable', false, denied, undecodable],
  ])('%s: %s', (_, code, sound, look, view) => {
    const verdict = judged(look, view);
    expect(verdict).toMatchObject({ kind: 'not_ready', reason: { code } });
    expect(isSound(verdict)).toBe(sound);
  });
});

test('reads and drills count only if they are consulted', () => {
  expect(judged(drilled, undecodable, { reads: false, drills: false })).toEqual({ kind: 'ready' });
});

test('no obstacle overrides a verdict other than ready', () => {
  const lost = found({ kind: 'lost', reason: { code: 'wal_removed' } });
  const look = aStandbyLook({ ...denied, ...limited });
  expect(withEvidence(lost, { ...usual, ...undecodable }, look, { reads: true, drills: true })).toEqual(lost);
});

describe('a copy past max_slot_wal_keep_size (S2.5.2)', () => {
  const amounts = { start: 0x2000n, held: 0x3000n, allowed: 0x1000n };

  test('is reported with the WAL that it holds, and the limit in force', () => {
    expect(judged(limited)).toEqual({ kind: 'not_ready', reason: { code: 'past_wal_limit', ...amounts } });
    const kept = { settings: { ...limited.settings, walKeepBytes: 0x2000n } };
    expect(judged(kept)).toMatchObject({ reason: { allowed: 0x2000n } });
  });

  test('is at fault alone if the last known slot on the primary starts later, also without a leader', () => {
    const lastStatus = aStatusWith({ logical: reports(['orders', aLogicalReport({ restartLsn: 0x2001n })]) });
    const consul = { ...usual.consul, keys: { ...usual.consul.keys!, leader: null } };
    const verdict = judged(limited, { consul, memory: { ...usual.memory, lastStatus } });
    expect(verdict).toEqual({ kind: 'not_ready', reason: { code: 'too_much_wal', ...amounts } });
  });
});

describe('a file that the server cannot read (S2.6.4)', () => {
  const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
  const copy = {
    ...advance,
    kind: 'copy_from_template',
    slot: 'bills',
    template: 'orders',
    plugin: 'pgoutput',
  } as const;
  const viewWith = (look: ServerLook | null): View => ({ ...usual, local: { ...usual.local, look } });

  test.each<[string, Action]>([
    ['an advance', advance],
    ['a probe', { ...advance, kind: 'probe_slot' }],
    ['a copy from a template', copy],
  ])('prevents %s that needs it', (_, action) => {
    const reason = { code: 'file_unreadable', path: 'pg_logical/snapshots' };
    expect(deniedFileOf(viewWith(aStandbyLook(denied)), action)).toEqual(reason);
    const later = aStandbyLook({ ...denied, slots: [aLogicalSlot({ restartLsn: 0x2001n })] });
    expect(deniedFileOf(viewWith(later), action)).toBeNull();
    expect(deniedFileOf(viewWith(null), action)).toBeNull();
  });

  test('does not prevent an action that decodes nothing', () => {
    expect(deniedFileOf(viewWith(aStandbyLook(denied)), { kind: 'end_reader', slot: 'orders' })).toBeNull();
  });
});

describe('a remembered verdict', () => {
  test.each(['gate_blocks', 'gate_awaits_primary'] as const)('keeps %s until the names leave the list', (code) => {
    const blocked = notReady({ code, setting: 'synchronized_standby_slots', slots: ['alpha'] });
    const listing = (...names: string[]) =>
      aStandbyLook({ settings: { ...settings, synchronizedStandbySlots: names } });
    expect(withoutPastObstacle(blocked, listing('alpha', 'gamma'))).toEqual(blocked);
    expect(withoutPastObstacle(blocked, listing('gamma'))).toEqual(ready);
  });

  test('loses an obstacle that is checked again at each poll, and keeps any other', () => {
    const unprotected = notReady({ code: 'feedback_off' });
    expect(withoutPastObstacle(notReady({ code: 'not_read', message: null }), aStandbyLook())).toEqual(ready);
    expect(withoutPastObstacle(unprotected, aStandbyLook())).toEqual(unprotected);
  });
});

describe('the last drill (S2.6.1)', () => {
  const failureOf = (records: DrillRecords, copy = aLogicalSlot()) =>
    drillFailureOf(copy, aStandbyLook({ drills: records }), aStatus());

  test('counts as failed if its record is unreadable, unless the whole data directory is', () => {
    const unreadable = { kind: 'unreadable', why: 'permission denied' } as const;
    expect(failureOf(unreadable)).toEqual({ code: 'drill_failed', outcome: 'unknown', message: 'permission denied' });
    expect(failureOf(unreadable, aLogicalSlot({ identity: null }))).toBeNull();
  });

  test('says why it has failed', () => {
    expect(failureOf(drills())).toEqual({ code: 'drill_failed', outcome: 'different', message: 'a row is missing' });
  });

  test.each([
    ['the copy is gone', []],
    ['a physical slot has its name', [aPhysicalSlot({ name: 'orders' })]],
  ])('is not shown if %s', (_, slots) => {
    const missing = notReady({ code: 'not_here', cause: null });
    const look = aStandbyLook({ drills: drills({ identity: null }), slots });
    expect(withLastDrill(missing, look, aStatus())).toEqual(missing);
  });
});
