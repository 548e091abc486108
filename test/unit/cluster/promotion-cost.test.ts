import { describe, expect, test } from 'vitest';
import type { AskedServer } from '../../../src/cluster/known-servers.ts';
import { promotionCost } from '../../../src/cluster/promotion-cost.ts';
import type { ClusterKeys, Member, MemberExtras, StatusExtras } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { sentenceOf } from '../../../src/domain/reason.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import {
  aKey,
  aLogicalReport,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aStandbyLook,
  aStatus,
  sessionOf,
  someKeys,
  systemIdentifier,
} from '../../support/turns.ts';

/** `beta` is to be promoted. Unless a test says otherwise, `alpha` has led and is gone, and `beta` has all that it had. */
interface Situation {
  readonly members?: Readonly<Record<string, Member>>;
  readonly keys?: Partial<ClusterKeys>;
  readonly look?: Partial<ServerLook>;
  readonly asked?: Readonly<Record<string, AskedServer>>;
}

const end = 0x5000n;
const notHere = { code: 'not_here', cause: null } as const;
const unready: Verdict = { kind: 'not_ready', reason: notHere };
const nofailover = { ...noTags, nofailover: true };
const free = { refusal: null, losses: [], better: null };

function verdicts(verdict: Verdict, slots: readonly string[] = ['orders']): Member['slots'] {
  return new Map(slots.map((slot) => [slot, { slot, type: 'logical', verdict, position: null }]));
}

function standby(over: Partial<Member> = {}, extras: Partial<MemberExtras> = {}): Member {
  const usual = aMember('beta', { replicationState: null, slots: new Map(), lastSlots: verdicts({ kind: 'ready' }) });
  return { ...usual, extras: { ...usual.extras!, ...extras }, ...over };
}

function published(extras: Partial<StatusExtras>): Partial<ClusterKeys> {
  return { status: aKey(aStatus({ extras: { ...aStatus().extras!, ...extras } })) };
}

function costIn({ members = {}, keys = {}, look = {}, asked = {} }: Situation) {
  const memberKeys = Object.entries({ beta: standby(), ...members }).map(
    ([name, member]) => [name, aKey(member, { session: sessionOf(name) })] as const,
  );
  const leaderHistory = aKey([{ leader: 'alpha', timeline: 1 } as Tenure]);
  const all = someKeys({ leader: null, members: new Map(memberKeys), leaderHistory, ...keys });
  const { refusal, losses, better } = promotionCost(all, 'beta', aStandbyLook(look), new Map(Object.entries(asked)));
  return { refusal, losses, better: better?.name ?? null };
}

describe('a member whose agent reports an empty data directory', () => {
  const stoppedData = { role: null, systemIdentifier: null, timeline: null, end: null };
  const members = { gamma: standby({ state: 'stopped', role: 'uninitialized' }, { stoppedData }) };

  test('has no commits to lose', () => {
    expect(costIn({ members })).toEqual(free);
  });

  test('still counts if its server answers', () => {
    expect(costIn({ members, asked: { gamma: { kind: 'wal' } } }).refusal).toContain('gamma');
  });
});

test('a standby that has diverged loses commits, however far its WAL reaches', () => {
  const members = { beta: standby({}, { problems: ['diverged'] }), gamma: standby() };
  const look = { receivedLsn: end + 0x1000n };
  expect(costIn({ members, look })).toEqual({
    refusal: null,
    losses: ['the cluster has continued without the data of beta, and those commits will be lost'],
    better: 'gamma',
  });
  expect(costIn({ members: { ...members, gamma: standby({}, { problems: ['diverged'] }) }, look }).better).toBeNull();
  expect(costIn({ members: { gamma: standby() }, look })).toEqual(free);
});

test('a standby that has everything loses nothing', () => {
  expect(costIn({})).toEqual(free);
});

describe('a refusal mentions forget-member', () => {
  const error: AskedServer = { kind: 'error' };
  const stopIt = 'stop it first, or use --force';

  test('for a missing member at whose address an unknown server runs', () => {
    expect(costIn({ asked: { alpha: error } })).toEqual({
      refusal: `alpha is running without an agent, and may be the primary; ${stopIt}. If the server at its address is no longer that member, use forget-member`,
      losses: [],
      better: null,
    });
  });

  test.each<[string, Situation, string]>([
    [
      'a member that answers as a primary',
      { asked: { alpha: { kind: 'primary', systemIdentifier } } },
      'alpha is running as the primary without an agent',
    ],
    [
      'a member with an agent',
      { members: { alpha: aMember('alpha') }, asked: { alpha: error } },
      'alpha is running, and may be the primary',
    ],
    [
      'a server that is no member',
      { asked: { 'db.test:5432': error } },
      'db.test:5432 is running without an agent, and may be the primary',
    ],
  ])('but not for %s', (_what, situation, why) => {
    expect(costIn(situation).refusal).toBe(`${why}; ${stopIt}`);
  });
});

describe('the lost commits', () => {
  const rewind = 'Commits that only it has will be lost, and it will need a rewind';
  const behind = { receivedLsn: end - 2_048n, replayedLsn: end - 2_048n };

  test("are measured by the poll, not by the standby's older key", () => {
    expect(costIn({ look: behind })).toEqual({
      refusal: null,
      losses: ["beta lacks at least 2 kB of the primary's WAL, which will be lost"],
      better: 'alpha',
    });
  });

  test('are not reported if no position was published', () => {
    expect(costIn({ look: behind, keys: { status: null } })).toEqual(free);
  });

  test('are those of the furthest server, even if that cannot be promoted', () => {
    expect(costIn({ members: { gamma: standby({ tags: nofailover }) }, look: behind })).toEqual({
      refusal: null,
      losses: [`gamma has 2 kB more WAL than beta. ${rewind}`],
      better: 'gamma',
    });
  });

  test('are all that another standby has, if the poll shows no position', () => {
    const look = { receivedLsn: null, replayedLsn: null };
    expect(costIn({ members: { gamma: standby() }, look }).losses).toEqual([
      `gamma has 20 kB more WAL than beta. ${rewind}`,
    ]);
  });

  test('include a later timeline, unless the polled timeline may be out of date', () => {
    const members = { gamma: standby({ timeline: 2 }) };
    expect(costIn({ members }).losses).toEqual([`gamma is on a later timeline than beta. ${rewind}`]);
    expect(costIn({ members, look: { timelineMayBeStale: true } })).toEqual(free);
  });

  test("are not hidden by assuming a diverged standby's timeline", () => {
    const members = {
      gamma: standby({ receiveLsn: end + 2_048n }),
      delta: standby({ timeline: 2 }, { problems: ['diverged'] }),
    };
    expect(costIn({ members, look: { timelineMayBeStale: true } }).better).toBe('gamma');
  });
});

describe('a slot', () => {
  const noCopy = (slots: string): readonly string[] => [`${slots} would be lost: beta has no usable copy`];
  const lostLine = (slot: string): string => `slot ${slot} would be lost on beta: ${sentenceOf(notHere)}`;

  test.each<[string, ServerLook['slots']]>([
    ['is missing', []],
    ['is invalidated', [aLogicalSlot({ invalidation: 'rows_removed' })]],
    ['is a physical slot', [aPhysicalSlot({ name: 'orders' })]],
  ])('is reported as lost, whatever the key says, if the poll shows that it %s', (_what, slots) => {
    expect(costIn({ look: { slots } }).losses).toEqual(noCopy('orders'));
  });

  test('is reported once if both the key and the poll show the loss', () => {
    const logical = new Map(['orders', 'billing'].map((slot) => [slot, aLogicalReport()]));
    const lastSlots = new Map([...verdicts(unready), ...verdicts({ kind: 'ready' }, ['billing'])]);
    const situation = { members: { beta: standby({ lastSlots }) }, keys: published({ logical }), look: { slots: [] } };
    expect(costIn(situation).losses).toEqual([lostLine('orders'), ...noCopy('billing')]);
  });

  test('that no standby follows is reported, also without an agent here', () => {
    const keys = { ...published({ unprotected: new Map([['audit', 0x3000n]]) }), members: new Map() };
    expect(costIn({ keys }).losses).toEqual(noCopy('audit'));
  });

  test('that is already lost is reported only while another standby has its last copy', () => {
    const lost = new Map([['audit', { from: 0x3000n, why: 'it is missing', atWallMs: 0 }]]);
    const lastCopy = verdicts({ kind: 'orphan', reason: { code: 'last_copy' } }, ['audit']);
    const gamma = standby({ lastSlots: new Map([...verdicts({ kind: 'ready' }), ...lastCopy]) });
    const keys = published({ lost });
    expect(costIn({ keys })).toEqual(free);
    expect(costIn({ keys, members: { gamma } })).toEqual({ refusal: null, losses: noCopy('audit'), better: 'gamma' });
  });

  test('beyond the first five is only named', () => {
    const slots = ['s1', 's2', 's3', 's4', 's5', 's6', 's7'];
    const keys = published({ logical: new Map(slots.map((slot) => [slot, aLogicalReport()])) });
    const beta = standby({ lastSlots: verdicts(unready, slots) });
    expect(costIn({ keys, members: { beta } }).losses).toEqual([
      ...slots.slice(0, 5).map(lostLine),
      'also at risk: s6 and s7',
    ]);
  });
});

test('a problem for consumers is reported with its meaning', () => {
  const beta = standby({}, { problems: ['consumer_not_admitted'] });
  expect(costIn({ members: { beta } }).losses[0]).toMatch(
    /^consumers may fail on beta: consumer_not_admitted \(This standby would refuse the login/,
  );
});

describe('a standby with the same WAL is not the better choice', () => {
  test('if it cannot be promoted', () => {
    const members = { beta: standby({ lastSlots: verdicts(unready) }), gamma: standby({ tags: nofailover }) };
    expect(costIn({ members }).better).toBeNull();
  });

  test('if nothing is lost here, although no agent vouches for the copies', () => {
    const members = new Map([['gamma', aKey(standby(), { session: sessionOf('gamma') })]]);
    expect(costIn({ keys: { members } })).toEqual(free);
  });
});
