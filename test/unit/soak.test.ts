import { expect, test } from 'vitest';
import { growthOf } from '../bench/soak/growth.ts';
import { soakReport } from '../bench/soak/report.ts';
import { memberGauges, type MemberSample, type SoakSample } from '../bench/soak/sample.ts';

const twoHours = <T>(at: (minute: number) => T): T[] => Array.from({ length: 120 }, (_, minute) => at(minute));

test.each<[string, (minute: number) => number, boolean]>([
  ['a flat series', () => 50, false],
  ['a rise that ends in the first sixth', (minute) => Math.min(minute, 19) * 10, false],
  ['a sawtooth', (minute) => 50 + 5 * (minute % 7), false],
  ['a sawtooth whose phase shifts the median', (minute) => 50 + 5 * ((minute + 10) % 15), false],
  ['a spike at the end', (minute) => (minute > 116 ? 500 : 50), false],
  ['a falling series', (minute) => 200 - minute, false],
  ['a step of exactly the tolerance', (minute) => (minute < 60 ? 50 : 54), false],
  ['a larger step', (minute) => (minute < 60 ? 50 : 55), true],
  ['slow growth', (minute) => 50 + 0.06 * minute, true],
  ['slow growth under a sawtooth', (minute) => 50 + 0.06 * minute + 5 * (minute % 10), true],
  ['slow growth after an early spike', (minute) => (minute === 25 ? 500 : 50 + 0.06 * minute), true],
])('growth beyond a tolerance of 4: %s', (_, at, grows) => {
  expect(growthOf(twoHours(at), 4).grows).toBe(grows);
});

test('the second sixth is compared with the last, which takes six samples', () => {
  const { early, late } = growthOf(twoHours(Number), 0);
  expect([early.min, early.max, late.min, late.max]).toEqual([20, 39, 100, 119]);
  expect(() => growthOf([1, 2, 3, 4, 5], 0)).toThrow('cannot be judged from 5 samples');
});

test('the report names what grew, and allows slot_history to fill up', () => {
  const flat = Object.fromEntries(Object.keys(memberGauges).map((key) => [key, 30])) as MemberSample;
  const reportOf = (change: (minute: number) => Partial<SoakSample>): ReturnType<typeof soakReport> => {
    const samples = twoHours((minute) => ({
      members: { a: flat, b: flat },
      consul: { keys: 9, keyBytes: 4_000, sessions: 3 },
      slotHistory: { entries: Math.min(minute, 100), bytes: 300 * minute },
      ...change(minute),
    }));
    const counts = { rows: 1, requests: 1, failedRequests: 0, passingSlots: 1 };
    return soakReport({ postgres: 18, minutes: 120, leader: 'a', samples, ...counts });
  };
  expect(reportOf(() => ({})).grown).toEqual([]);
  const { text, grown } = reportOf((minute) => ({
    members: { a: flat, b: { ...flat, agentDescriptors: minute } },
    consul: { keys: 9, keyBytes: 4_000, sessions: minute < 60 ? 3 : 4 },
    slotHistory: { entries: minute, bytes: 0 },
  }));
  expect(grown).toEqual(['agent, open descriptors (b)', 'sessions (Consul)', '`slot_history`']);
  expect(text.replaceAll(/ +/g, ' ')).toContain('| 2 | 30 (30) → 30 (30) | 29.5 (39) → 110 (119) **grows** |');
});
