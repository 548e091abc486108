import { describe, expect, test } from 'vitest';
import { isCompactStatusWanted } from '../../../src/cluster/status-format.ts';
import { encodeStatus } from '../../../src/consul/codec/status.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { slotNames } from '../../support/many-slots.ts';
import { aConfig, aStatusWith } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, someKeys } from '../../support/turns.ts';
import { decoded, entry } from './entries.ts';

const names = slotNames(200);
const logical = new Map(
  names.map((name, at) => [name, aLogicalReport({ database: `db${at % 2}`, made: true, restartLsn: BigInt(at) })]),
);
const status = aStatusWith({ logical, isCompact: true, madeForKeys: names.slice(0, 1) });

interface Stored {
  slotkeeper: { descriptions: unknown[]; positions: Record<string, unknown[]> };
}

describe('status in format version 2', () => {
  test('has each description once, and is read back whole', () => {
    const text = encodeStatus(status);
    expect((JSON.parse(text) as Stored).slotkeeper.descriptions).toHaveLength(3);
    expect(decoded(entry('status', text)).status).toMatchObject({ value: status, problem: null });
  });

  test('lacks a field without which release 0.1.0 ignores it', () => {
    expect(JSON.parse(encodeStatus(status))).not.toHaveProperty('slotkeeper.members_index');
  });

  test.each<readonly [string, (stored: Stored['slotkeeper']) => unknown]>([
    ['a short array', ({ positions }) => positions['restart_lsn']?.pop()],
    ['a missing array', ({ positions }) => delete positions['name']],
    ['a missing description', ({ descriptions }) => descriptions.pop()],
    ['an invalid name', ({ positions }) => positions['name']?.fill('A', 5, 6)],
    ['no incarnation', ({ positions }) => positions['incarnation']?.fill(null, 5, 6)],
  ])('with %s makes the slots unknown, not absent', (_, damage) => {
    const stored = JSON.parse(encodeStatus(status)) as Stored;
    damage(stored.slotkeeper);
    expect(decoded(entry('status', JSON.stringify(stored))).status).toMatchObject({
      value: { extras: null },
      problem: expect.stringContaining('slotkeeper.positions') as string,
    });
  });
});

describe('the leader writes version 2', () => {
  const keysWith = (
    formats: Readonly<Record<string, number | undefined>>,
    roster = Object.keys(formats),
  ): ClusterKeys =>
    someKeys({
      members: new Map(
        Object.entries(formats).map(([name, format]) => {
          const member = aMember(name);
          const extras = { ...member.extras!, ...(format === undefined ? {} : { readsStatusFormat: format }) };
          return [name, aKey({ ...member, extras })];
        }),
      ),
      roster: aKey(new Map(roster.map((name) => [name, { connUrl: null, lastSeenWallMs: null }]))),
    });

  const readers = keysWith({ alpha: 2, beta: 3 });
  const requested = aConfig({ compactStatus: true });
  const reportsOf = (slots: readonly string[], report = aLogicalReport()) =>
    new Map(slots.map((name) => [name, report]));

  test('on request, for more than 100 slots', () => {
    const wanted = (count: number) => isCompactStatusWanted(readers, requested, reportsOf(slotNames(count)));
    expect([wanted(100), wanted(101)]).toEqual([false, true]);
    expect(isCompactStatusWanted(readers, aConfig(), reportsOf(slotNames(1_000)))).toBe(false);
  });

  test('without a request if version 1 is too large', () => {
    const long = slotNames(1_000).map((name) => name.padEnd(63, 'x'));
    const report = aLogicalReport({ database: 'd'.repeat(63) });
    expect(isCompactStatusWanted(readers, aConfig(), reportsOf(long, report))).toBe(true);
  });

  test.each([
    ['with an older member', keysWith({ alpha: 2, beta: undefined })],
    ['while a member is missing', keysWith({ alpha: 2, beta: 2 }, ['alpha', 'beta', 'gamma'])],
    ['without a roster', { ...keysWith({ alpha: 2, beta: 2 }), roster: null }],
    ['for a single member', keysWith({ alpha: 2 })],
  ])('not %s', (_, keys) => {
    expect(isCompactStatusWanted(keys, requested, logical)).toBe(false);
  });
});
