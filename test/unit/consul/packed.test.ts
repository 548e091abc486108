import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { decodeSlotHistory, encodeSlotHistory } from '../../../src/consul/codec/history.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import { mostValueBytes } from '../../../src/consul/codec/packed.ts';
import { type Complain, readWith } from '../../../src/consul/codec/reading.ts';
import { decodeStatus, encodeStatus } from '../../../src/consul/codec/status.ts';
import type { SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import { mostSlots } from '../../../src/domain/slot-limit.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { slotNames } from '../../support/many-slots.ts';
import { aStatusWith } from '../../support/situations.ts';
import { aLogicalReport, aMember, aStatus, because } from '../../support/turns.ts';

const scrambled = (text: string): string => createHash('sha256').update(text).digest('hex').slice(1);
const names = slotNames(mostSlots).map(scrambled).sort();
const each = <T>(value: (name: string) => T): ReadonlyMap<string, T> =>
  new Map(names.map((name) => [name, value(name)]));
const lsnOf = (name: string): bigint => BigInt(`0x100${name.slice(0, 8)}`);
const why = 'a long explanation of what is wrong with this slot; '.repeat(6);
const verdicts = each((slot): SlotVerdict => ({
  slot,
  type: 'logical',
  verdict: { kind: 'not_ready', reason: because(why) },
  position: lsnOf(slot),
}));

function expectToFit<T>(
  value: T,
  encode: (value: T) => string,
  decode: (raw: string, complain: Complain) => T | null,
): void {
  const text = encode(value);
  expect(Buffer.byteLength(text)).toBeLessThan(mostValueBytes);
  expect(readWith('key', (complain) => decode(text, complain))).toEqual({ value, problem: null });
}

describe('the most slots, with the longest names and all in trouble, fit into', () => {
  test('status, where Patroni still finds the positions', () => {
    const logical = each((name) => aLogicalReport({ database: scrambled(name), restartLsn: lsnOf(name) }));
    const lost = each((name) => ({ from: lsnOf(name), why, atWallMs: 1 }));
    const status = aStatusWith({ logical, lost, declared: names }, { slots: each(lsnOf) });
    expectToFit(status, encodeStatus, decodeStatus);
    expect(Object.keys(JSON.parse(encodeStatus(status)) as object)).toEqual([
      'optime',
      'slots',
      'retain_slots',
      'slotkeeper_gzip',
    ]);
  });

  test('a member key', () => {
    expectToFit(aMember('beta', { slots: verdicts }), encodeMember, decodeMember);
  });

  test('slot_history, beside an older record', () => {
    const older = { timeline: 2, leader: 'beta', timestamp: 'then', slots: [], gaps: [] };
    const gaps = names.map((slot) => ({ slot, from: lsnOf(slot), to: null, why }));
    expectToFit([older, { ...older, slots: [...verdicts.values()], gaps }], encodeSlotHistory, decodeSlotHistory);
  });
});

test('a value that fits is not compressed', () => {
  expect(JSON.parse(encodeStatus(aStatus()))).toHaveProperty('slotkeeper.logical.orders');
});

test('the newest history entries stay readable for agents that know no compression', () => {
  const gaps = names.slice(0, 200).map((slot) => ({ slot, from: lsnOf(slot), to: null, why }));
  const entries = [2, 3, 4, 5].map((timeline) => ({ timeline, leader: 'beta', timestamp: 'then', slots: [], gaps }));
  const stored = JSON.parse(encodeSlotHistory(entries)) as { gaps?: unknown[] }[];
  expect(stored.map((entry) => entry.gaps?.length)).toEqual([undefined, undefined, 200, 200]);
  expectToFit<readonly SlotHistoryEntry[]>(entries, encodeSlotHistory, decodeSlotHistory);
});

test('a damaged compressed field makes the value unreadable, not empty', () => {
  const { value, problem } = readWith('status', (complain) =>
    decodeStatus('{"optime":1,"slotkeeper_gzip":"AAAA"}', complain),
  );
  expect(value).toBeNull();
  expect(problem).toContain('slotkeeper_gzip is damaged');
});
