import { describe, expect, test } from 'vitest';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { isReadDue, pauseAfterRead, showsUndecodable, unreadBecause } from '../../../../src/slots/view/reads.ts';
import type { Failure, View } from '../../../../src/turn/view.ts';
import { onStandby } from '../../../support/native.ts';
import { aFailure, anActionFailure, failuresOf } from '../../../support/situations.ts';
import { aLogicalSlot, aStandbyLook, aView, nowMs } from '../../../support/turns.ts';

const usual = aView('beta', { verdicts: [] });
const readAtMs = usual.memory.slots.get('orders')!.lastAdvance!.endedAtMs;
const copy = aLogicalSlot();
const synced = aLogicalSlot({ synced: true });

const failingFor = (ms: number): Partial<Failure> => ({ count: 3, sinceMs: nowMs - ms, lastAtMs: nowMs });

describe('a failed read counts against the copy only if its consumer would get the error too (S2.26.2)', () => {
  function counts(over: Partial<Failure>, local: View['local'] = usual.local): boolean {
    const attempt = { kind: 'advance_logical_slot', about: ['orders'] } as const;
    const failure = aFailure({ attempt, ...failingFor(5_000), trouble: 'refused', ...over });
    return showsUndecodable(local, failure, anActionFailure());
  }

  test.each<[string, boolean, Partial<Failure>]>([
    ['damaged data in an advance', true, { sqlstate: 'XX001' }],
    ['damaged data in a probe', true, { sqlstate: 'XX001', attempt: { kind: 'probe_slot', about: ['orders'] } }],
    ['damaged data in a drop', false, { sqlstate: 'XX001', attempt: { kind: 'drop_slot', about: ['orders'] } }],
    ['damaged data, only twice', false, { sqlstate: 'XX001', count: 2 }],
    ['a session that ends without an error', true, { sqlstate: null, trouble: 'other' }],
    ['a timeout', false, { sqlstate: null, trouble: 'timeout' }],
    ['a slot in use', false, { sqlstate: '55006' }],
  ])('%s: %s', (_, isEvidence, failure) => {
    expect(counts(failure)).toBe(isEvidence);
  });

  test('a denied permission counts only for a superuser, who is denied nothing but files', () => {
    const look = aStandbyLook({ privileges: { ...aStandbyLook().privileges, superuser: false } });
    expect(counts({ sqlstate: '42501' })).toBe(true);
    expect(counts({ sqlstate: '42501' }, { ...usual.local, look })).toBe(false);
  });
});

describe('reads that keep failing', () => {
  test.each<[string, number, LogicalSlot, Failure['trouble']]>([
    ['an advance that times out', 5_000, copy, 'timeout'],
    ['a probe that is refused', 5_000, synced, 'refused'],
    ['a probe that waits for replay', 300_000, synced, 'timeout'],
  ])('%s leaves the copy unread after %i ms', (_, limitMs, slot, trouble) => {
    const attempt = slot.synced ? 'probe_slot:orders' : 'advance_logical_slot:orders';
    const reasonAfter = (ms: number) =>
      unreadBecause({ ...usual, failures: failuresOf([[attempt, { ...failingFor(ms), trouble }]]) }, slot);
    expect(reasonAfter(limitMs - 1)).toBeNull();
    expect(reasonAfter(limitMs)).toEqual({ code: 'not_read', message: 'no' });
  });
});

describe('the age of the last read (S2.26)', () => {
  const at = (ageMs: number): View => ({ ...usual, nowMs: readAtMs + ageMs });

  test('makes the next one due after one pause', () => {
    expect(isReadDue(at(29_999), copy)).toBe(false);
    expect(isReadDue(at(30_000), copy)).toBe(true);
  });

  test('ends the evidence after two pauses and five minutes, except for a synchronized copy', () => {
    expect(unreadBecause(at(359_999), copy)).toBeNull();
    expect(unreadBecause(at(360_000), copy)).toEqual({ code: 'not_read', message: null });
    expect(unreadBecause(at(360_000), synced)).toBeNull();
  });

  test("starts with PostgreSQL's own read, but only for a synchronized copy", () => {
    const view = onStandby();
    const unread = { ...view, memory: { ...view.memory, slots: new Map() } };
    expect(isReadDue(unread, synced)).toBe(false);
    expect(isReadDue(unread, copy)).toBe(true);
  });
});

test('the pause after a read is as long as the allowance takes to pay for its WAL', () => {
  const known = usual.memory.slots.get('orders')!;
  const slots = new Map([['orders', { ...known, lastAdvance: { ...known.lastAdvance!, readBytes: 400_000_000n } }]]);
  const view = { ...usual, memory: { ...usual.memory, slots } };
  expect(pauseAfterRead(view, 'orders')).toBe(10_000);
  expect(pauseAfterRead(view, 'never_read')).toBe(0);
});
