import { expect, test } from 'vitest';
import { readinessOf, whyUnknown } from '../../../src/commands/slots/ready.ts';
import { type ClusterKeys, type Member, noKeys } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { aConfig, reports, statusKey } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, patronis } from '../../support/turns.ts';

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
  const slots = Object.values(members).flatMap((member) => [...member.slots.keys()]);
  const logical = reports(...slots.map((slot) => [slot, aLogicalReport()] as const));
  return { ...noKeys, members: new Map(all), status: statusKey({ logical }, { optime: 10n }) };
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
  ['is at another site', standby(10n, { orders: true }, { site: 'far' }), []],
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

test('the slots are unknown without a live agent here, and without a status', () => {
  const members = { a: standby(10n, { orders: true }, { extras: aMember('beta').extras }) };
  expect(whyUnknown(keysWith(members), 'a')).toBeNull();
  expect(whyUnknown(keysWith(members, ['a']), 'a')).toBe('no agent reports the slots here');
  expect(whyUnknown(keysWith({ a: standby(10n, {}) }), 'a')).toBe('no agent reports the slots here');
  expect(whyUnknown({ ...keysWith(members), status: null }, 'a')).toBe("no agent has reported the primary's slots");
});

/** After a switchover from `former`, whose agent has no verdicts yet. */
const afterSwitchover = (members: Readonly<Record<string, Member>>) =>
  keysWith({ former: standby(10n, {}), ...members });

test('a former primary without verdicts is not the better standby', () => {
  const keys = afterSwitchover({ a: standby(10n, { audit: false, orders: true }) });
  expect(readinessOf(keys, 'a')).toEqual({ missing: ['audit'], better: null });
});

test('it yields only to a standby that has every slot', () => {
  const betterWith = (audit: boolean) =>
    readinessOf(afterSwitchover({ a: standby(10n, { audit, orders: true }) }), 'former').better;
  expect([betterWith(true), betterWith(false)]).toEqual(['a', null]);
});

test.for([
  ['is synchronous', ['b'], ['a', 'b'], 'b'],
  ['is not synchronous', [], ['a', 'b'], null],
  ['has no running Patroni', ['b'], ['a'], null],
] as const)('a standby is the better one only if Patroni would promote it: it %s', ([, standbys, running, better]) => {
  const usual = aConfig();
  const keys: ClusterKeys = {
    ...keysWith({ a: standby(10n, { orders: false }), b: standby(10n, { orders: true }) }),
    config: aKey({ ...usual, lead: { ...usual.lead, synchronousMode: true } }),
    sync: aKey({ leader: 'a', standbys }),
    patroniCandidates: patronis(...running),
  };
  expect(readinessOf(keys, 'a').better).toBe(better);
});

test('nor is one with a lower failover_priority, which would wait for this member', () => {
  const preferred = standby(10n, { orders: false }, { tags: { ...noTags, failoverPriority: 2 } });
  expect(readinessOf(keysWith({ a: preferred, b: standby(10n, { orders: true }) }), 'a').better).toBeNull();
});

test('nothing is refused in a pause, in which Patroni elects nobody else', () => {
  const keys = keysWith({ a: standby(10n, { orders: false }), b: standby(10n, { orders: true }) });
  expect(readinessOf({ ...keys, config: aKey(aConfig({ pause: true })) }, 'a').better).toBeNull();
});

const preferred = { tags: { ...noTags, failoverPriority: 2 } };
test.for([
  ['a', preferred, null],
  ['b', preferred, 'b'],
  ['former', preferred, null],
  ['former', { site: 'far' }, null],
  ['former', {}, 'b'],
  ['behind', { site: 'far' }, 'b'],
] as const)("no member that lacks a slot may come first by Patroni's own keys: %s with %j", ([name, over, better]) => {
  const keys = afterSwitchover({
    a: standby(10n, { orders: false }),
    b: standby(10n, { orders: true }),
    behind: standby(9n, { orders: true }),
  });
  const alike = patronis(...keys.members.keys());
  const patroniCandidates = alike.set(name, { ...alike.get(name)!, ...over });
  expect(readinessOf({ ...keys, patroniCandidates }, 'a').better).toBe(better);
});

test.for([
  ['here', 'b'],
  ['far', null],
] as const)(
  "a member at another site comes first only if the leader was not at the standby's: %s",
  ([currentSite, better]) => {
    const keys = keysWith({
      a: standby(10n, { orders: false }, { site: 'here' }),
      b: standby(10n, { orders: true }, { site: 'here' }),
      c: standby(10n, { orders: false }, { site: 'far', ...preferred }),
    });
    const status = aKey({ ...keys.status!.value!, currentSite });
    expect(readinessOf({ ...keys, status }, 'a').better).toBe(better);
  },
);

test('a standby does not defer to one that only lacks fewer slots, and may have refused already', () => {
  const keys = keysWith({
    a: standby(10n, { audit: false, orders: false }),
    b: standby(10n, { audit: false, orders: true }),
  });
  expect(readinessOf(keys, 'a')).toEqual({ missing: ['audit', 'orders'], better: null });
});
