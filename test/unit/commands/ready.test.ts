import { expect, test } from 'vitest';
import { readinessOf } from '../../../src/commands/slots/ready.ts';
import { type ClusterKeys, type Member, noKeys } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';

const stamp = { createIndex: 1, modifyIndex: 2, problem: null };

function standby(receiveLsn: bigint, ready: Readonly<Record<string, boolean>>, over: Partial<Member> = {}): Member {
  const slots = Object.entries(ready).map(([slot, isReady]): [string, SlotVerdict] => [
    slot,
    {
      slot,
      type: 'logical',
      position: null,
      verdict: isReady ? { kind: 'ready' } : { kind: 'not_ready', reason: { code: 'not_created' } },
    },
  ]);
  return {
    ...{ connUrl: null, apiUrl: null, state: 'running', role: 'replica', version: null, xlogLocation: null },
    ...{ replayLsn: null, replicationState: null, timeline: 1, site: null, tags: noTags, pendingRestart: false },
    ...{ pendingRestartReason: new Map(), scheduledRestart: null, pause: false, extras: null },
    ...{ receiveLsn, slots: new Map(slots) },
    ...over,
  };
}

function keysWith(members: Readonly<Record<string, Member>>, away: readonly string[] = []): ClusterKeys {
  const all = Object.entries(members).map(
    ([name, value]) => [name, { ...stamp, session: away.includes(name) ? null : 's', value }] as const,
  );
  return { ...noKeys, members: new Map(all) };
}

test('a member whose slots are ready may lead, whatever the others have', () => {
  const keys = keysWith({ a: standby(10n, { orders: true }), b: standby(20n, { orders: true }) });
  expect(readinessOf(keys, 'a')).toEqual({ missing: [], better: null });
});

test('one that lacks a slot leaves the key to a standby that has it', () => {
  const keys = keysWith({ a: standby(10n, { orders: false }), b: standby(10n, { orders: true }) });
  expect(readinessOf(keys, 'a')).toEqual({ missing: ['orders'], better: 'b' });
  expect(readinessOf(keys, 'b')).toEqual({ missing: [], better: null });
});

test.for<[string, Member, readonly string[]]>([
  ['has less WAL', standby(9n, { orders: true }), []],
  ['is gone', standby(10n, { orders: true }), ['b']],
  ['never leads', standby(10n, { orders: true }, { tags: { ...noTags, nofailover: true } }), []],
  ['lacks the slot, too', standby(10n, { orders: false }), []],
  ['was the primary', standby(10n, { orders: true }, { role: 'primary' }), []],
])('but not to one that %s', ([, other, away]) => {
  const keys = keysWith({ a: standby(10n, { orders: false }), b: other }, away);
  expect(readinessOf(keys, 'a').better).toBeNull();
});

test('a member whose position is unknown is not refused, since the other standby may have less WAL', () => {
  const unknown = standby(10n, { orders: false }, { receiveLsn: null });
  const keys = keysWith({ a: unknown, b: standby(9n, { orders: true }) });
  expect(readinessOf(keys, 'a')).toEqual({ missing: ['orders'], better: null });
});

test('a member that no agent speaks of may lead', () => {
  expect(readinessOf(noKeys, 'a')).toEqual({ missing: [], better: null });
});
