import { describe, expect, test } from 'vitest';
import { slotRiskOf, slotsToKeep, unreadySlotsOf } from '../../../src/cluster/slot-risk.ts';
import type { ClusterKeys, Member, StatusExtras } from '../../../src/domain/cluster.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import { aKey, aLogicalReport, aMember, aStatus, someKeys } from '../../support/turns.ts';

const ready: Verdict = { kind: 'ready' };
const unready: Verdict = { kind: 'not_ready', reason: { code: 'not_here', cause: null } };

const logical = new Map([
  ['orders', aLogicalReport()],
  ['invalid', aLogicalReport({ invalidation: 'wal_removed' })],
  ['billing', aLogicalReport()],
]);

function keysWith(extras: Partial<StatusExtras> = {}): ClusterKeys {
  return someKeys({ status: aKey(aStatus({ extras: { ...aStatus().extras!, logical, ...extras } })) });
}

function reporting(verdicts: Readonly<Record<string, Verdict>>): Member {
  const slots = Object.entries(verdicts).map(
    ([slot, verdict]) => [slot, { slot, type: 'logical', verdict, position: null }] as const,
  );
  return aMember('beta', { slots: new Map(slots) });
}

test('the next leader should have the slots that are valid on the primary', () => {
  expect(slotsToKeep(keysWith().status?.value)).toEqual(['orders', 'billing']);
  expect(slotsToKeep(undefined)).toEqual([]);
});

describe("on an agent's member", () => {
  test.each<[string, Readonly<Record<string, Verdict>>, readonly string[]]>([
    ['ready slots are not at risk', { orders: ready, billing: ready }, []],
    ['a slot that is not ready counts once', { orders: unready, billing: ready }, ['orders']],
    ['an unreported slot is at risk, even a declared one', {}, ['billing', 'orders']],
    ['an unready slot is at risk before it is published', { orders: ready, billing: ready, audit: unready }, ['audit']],
  ])('%s', (_rule, verdicts, slots) => {
    const keys = keysWith({ declared: ['orders'] });
    expect(unreadySlotsOf(keys, reporting(verdicts))).toEqual(slots);
    expect(slotRiskOf(keys, reporting(verdicts))).toBe(slots.length);
  });
});

test('a Patroni copies only the declared slots, and each of those counts half', () => {
  const keys = keysWith({ declared: ['orders'] });
  const patroni = aMember('beta', { slots: new Map(), extras: null });
  expect(unreadySlotsOf(keys, patroni)).toEqual(['billing']);
  expect(slotRiskOf(keys, patroni)).toBe(1.5);
});
