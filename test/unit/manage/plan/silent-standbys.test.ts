import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { wantedMember } from '../../../../src/agent/plan/publish.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { type Outlook, outlookOf } from '../../../../src/cluster/outlook.ts';
import { replicationStateIn } from '../../../../src/cluster/silent-standbys.ts';
import type { Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { ReplicationClient } from '../../../../src/domain/server.ts';
import { wantedStandbys } from '../../../../src/manage/plan/sync-choice.ts';
import { isSilent, laggingStandbys, repliesAfter } from '../../../../src/manage/view/replies.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, memberKeyOf, membersKey, withLead } from '../../../support/lead.ts';
import { aKey, aMember, aPrimaryLook } from '../../../support/turns.ts';

const config = leadConfig({ synchronousMode: true });
const keys = managedKeys({
  sync: aKey({ leader: 'alpha', standbys: ['beta'] }),
  members: membersKey('alpha', 'beta', 'gamma'),
});
const start = managed('alpha', { config, keys });

/** A standby's row at a time; null = it has no connection. */
type Behaviour = (nowMs: number) => Partial<ReplicationClient> | null;
const cut: Behaviour = () => ({ flushLsn: 0x5000n, unconfirmedBytes: 0x4000n, replyAtWallMs: 1 });
const idle: Behaviour = () => ({ flushLsn: 0x9000n, unconfirmedBytes: 0n, replyAtWallMs: 1 });
const slow: Behaviour = (nowMs) => ({ ...cut(nowMs), replyAtWallMs: Math.floor(nowMs / 2_000) });

function run(from: View, forMs: number, beta: Behaviour, gamma = beta, stepMs = 250): View {
  let view = from;
  for (let nowMs = from.nowMs + stepMs; nowMs <= from.nowMs + forMs; nowMs += stepMs) {
    const replication = Object.entries({ beta: beta(nowMs), gamma: gamma(nowMs) }).flatMap(([name, row]) =>
      row === null ? [] : [{ ...aPrimaryLook().replication[0]!, applicationName: name, slotName: name, ...row }],
    );
    const look = { ...aPrimaryLook(), currentLsn: 0x9000n, replication };
    const polled = { ...view, nowMs, local: { ...view.local, look } };
    view = withLead(polled, { replies: repliesAfter(polled, look) });
  }
  return view;
}

const wanted = (view: View): readonly string[] => wantedStandbys(view, config, view.local.look!);

test('a silent standby is replaced sooner than it is dropped', () => {
  expect(wanted(run(start, 2_000, cut, idle))).toEqual(['beta']);
  expect(wanted(run(start, 3_000, cut, idle))).toEqual(['gamma']);
  expect(wanted(run(start, 6_500, cut))).toEqual(['beta']);
  expect(wanted(run(start, 7_500, cut))).toEqual([]);
});

test('an idle or slow standby stays, also after a stall of the leader', () => {
  expect(wanted(run(run(start, 60_000, idle), 1_000, cut, idle))).toEqual(['beta']);
  expect(wanted(run(start, 60_000, slow, idle))).toEqual(['beta']);
  expect(wanted(run(start, 20_000, cut, idle, 10_000))).toEqual(['beta']);
});

test('beside Patroni, a lag beyond maximum_lag_on_failover counts once it has lasted', () => {
  const beside = managed('alpha', { config, keys: { ...keys, patroniCandidates: new Map() } });
  const behind: Behaviour = (nowMs) => ({ ...slow(nowMs), unconfirmedBytes: 2_000_000n });
  const lagging = ({ memory }: View) => [...laggingStandbys(memory.lead.replies).keys()];
  expect(lagging(run(beside, 8_000, behind, slow))).toEqual(['beta']);
  expect(lagging(run(run(run(beside, 5_000, behind), 250, idle), 5_000, behind))).toEqual([]);
  expect(lagging(run(start, 8_000, behind))).toEqual([]);
});

test('a standby that stalls repeatedly gets more time', () => {
  const stalled = (view: View): View => run(run(view, 1_000, idle), 4_000, cut, idle);
  const third = stalled(stalled(stalled(start)));
  expect(wanted(third)).toEqual(['beta']);
  expect(wanted(stalled(run(third, 310_000, idle)))).toEqual(['gamma']);
});

test('earlier outages do not delay the report of a cut, or keep commits waiting', () => {
  const outage = (view: View): View => run(run(view, 8_000, cut), 1_000, idle);
  const fourth = run(outage(outage(outage(start))), 7_500, cut);
  expect(isSilent(fourth.memory.lead, 'beta')).toBe(true);
  expect(wanted(fourth)).toEqual([]);
});

test('silence outlasts the connection, and ends when the standby has caught up', () => {
  const timedOut = run(run(start, 8_000, cut), 60_000, () => null);
  const states = [timedOut, run(timedOut, 4_000, slow), run(timedOut, 250, idle)];
  expect(states.map(({ memory }) => isSilent(memory.lead, 'beta'))).toEqual([true, true, false]);
});

test('status says how much a failover would lose', () => {
  const published = (view: View): typeof keys => ({
    ...keys,
    sync: null,
    members: new Map([...keys.members, ['alpha', memberKeyOf('alpha', wantedMember(view, []))]]),
  });
  const allCut = published(run(start, 8_000, cut));
  expect(outlookOf(allCut).lacks).toBe(0x4000n);
  expect(sayOutlook(outlookOf(allCut))).toMatch(/losing the last 16.*beta and gamma have stopped confirming WAL/);
  expect(assess(allCut).health).toBe('warning');
  expect(replicationStateIn(allCut, 'beta')).toBeNull();
  expect(outlookOf(published(run(start, 8_000, cut, idle)))).toMatchObject({
    successor: 'gamma',
    orElse: [],
    lacks: null,
  });
});

describe('a frozen standby, whose key still says that it can take over', () => {
  const saying = (name: string, extras: Partial<MemberExtras>): [string, Key<Member>] => [
    name,
    memberKeyOf(name, { extras: { ...aMember(name).extras!, candidacy: { unfit: null }, ...extras } }),
  ];
  const outlookWith = (standby: string, leader: Partial<MemberExtras>): Outlook => {
    const members = new Map([saying('alpha', leader), saying('beta', {}), saying('gamma', {})]);
    return outlookOf({ ...keys, members, config: aKey(config), sync: aKey({ leader: 'alpha', standbys: [standby] }) });
  };

  test('is not named once it has left the key sync', () => {
    expect(outlookWith('gamma', {})).toMatchObject({
      ...{ successor: 'gamma', orElse: [] },
      standbys: [{ member: 'beta', unfit: { code: 'not_synchronous' } }, { unfit: null }],
    });
  });

  test('is named while only it has every commit, and status says that the failover would wait', () => {
    const outlook = outlookWith('beta', { silentStandbys: new Map([['beta', 1n]]) });
    expect(outlook.successor).toBe('beta');
    expect(sayOutlook(outlook)).toContain('if beta is frozen or down, the failover waits for it');
  });
});
