import { describe, expect, test } from 'vitest';
import { anySite } from '../../../src/cluster/election.ts';
import {
  bestStandby,
  type Circumstances,
  compareEnds,
  hasMoreData,
  type KnownServer,
  losesLess,
  rank,
  runningPrimaryOf,
} from '../../../src/cluster/ranking.ts';
import { trailingZeroBytes } from '../../../src/domain/server-evidence.ts';

type Over = Partial<KnownServer>;

const end = 0x5000n;
const at = (position: bigint, timeline = 1): Over => ({ timeline, end: { timeline, position } });
const further = at(end + 2_048n);
const vacancy: Circumstances = { leader: null, hasLease: false, sites: anySite };

function standby(name: string, over: Over = {}): KnownServer {
  return {
    name,
    isMember: true,
    hasAgent: true,
    state: 'running',
    shownBy: 'agent',
    role: 'standby',
    timeline: 1,
    end: { timeline: 1, position: end },
    isSuperseded: false,
    obstacle: null,
    mayLackCommits: false,
    slotRisk: 0,
    consumerProblems: [],
    site: null,
    bid: { priority: 1 },
    ...over,
  };
}

const stopped: Over = { state: 'stopped', shownBy: null };
const stoppedPrimary: Over = { ...stopped, role: 'primary' };
const superseded: Over = { isSuperseded: true, obstacle: 'the cluster has continued without its data' };
const unread: Over = { end: null, obstacle: 'its server is not running (stopped)' };
const silent: Over = { ...unread, hasAgent: false, state: 'unknown', shownBy: null, role: null, timeline: null };
const refusing: Over = { consumerProblems: ['consumer_not_admitted'] };

const primary = (name: string, over: Over = {}): KnownServer => standby(name, { role: 'primary', end: null, ...over });
const namesOf = (servers: readonly KnownServer[]): readonly string[] => servers.map(({ name }) => name);

function answerOf(servers: readonly KnownServer[], over: Partial<Circumstances> = {}): string {
  const { answer } = rank(servers, { ...vacancy, ...over });
  if (answer.kind === 'none') return 'none';
  if (answer.kind !== 'decide') return `${answer.kind} ${answer.server.name}`;
  return `decide for ${answer.server?.name ?? 'nobody'} against ${namesOf(answer.rivals).join(', ')}`;
}

describe('of the servers that may run as a primary', () => {
  const member = primary('zeta');
  const address = primary('10.0.0.1:5432', { isMember: false });
  const otherAddress = primary('10.0.0.2:5432', { isMember: false });
  const unclearMember = primary('gamma', { role: null });
  const unclearAddress = primary('10.0.0.0:5432', { role: null, isMember: false });

  test.each<[string, readonly KnownServer[], string]>([
    ['a member is kept rather than an address, which may be its own', [address, member], 'zeta'],
    ['a known primary is kept rather than a member of unknown role', [unclearMember, address], '10.0.0.1:5432'],
    ['two addresses count as one server', [otherAddress, address], '10.0.0.1:5432'],
    ['a member of unknown role is kept rather than such an address', [unclearAddress, unclearMember], 'gamma'],
    ['even an address of unknown role is kept', [unclearAddress], '10.0.0.0:5432'],
  ])('%s', (_rule, servers, kept) => {
    expect(answerOf([standby('beta'), ...servers])).toBe(`keep ${kept}`);
    expect(answerOf([standby('beta'), ...servers].toReversed())).toBe(`keep ${kept}`);
  });

  test('a superseded one is the rival of the best usable standby', () => {
    const old = primary('alpha', { isSuperseded: true });
    const tagged = standby('beta', { ...further, obstacle: 'it is tagged nofailover' });
    expect(answerOf([old, tagged, standby('gamma')])).toBe('decide for gamma against alpha');
    expect(answerOf([old, tagged])).toBe('decide for nobody against alpha');
  });
});

describe('of two running primaries', () => {
  test.each<[string, number | null, number | null, Partial<Circumstances>, string]>([
    ['the later timeline stays', 1, 2, { leader: 'alpha' }, 'beta against alpha'],
    ['the holder of a lease stays on any timeline', 1, 2, { leader: 'alpha', hasLease: true }, 'alpha against beta'],
    ['none is favored if neither holds the lease', 1, 2, { hasLease: true }, 'nobody against alpha, beta'],
    ['the leader stays if the timelines are equal', 2, 2, { leader: 'beta' }, 'beta against alpha'],
    ['the leader stays if its timeline is unknown', 2, null, { leader: 'beta' }, 'beta against alpha'],
    ['none is favored without a leader or a later timeline', 2, 2, {}, 'nobody against alpha, beta'],
  ])('%s', (_rule, ofAlpha, ofBeta, circumstances, decision) => {
    const servers = [primary('beta', { timeline: ofBeta }), primary('alpha', { timeline: ofAlpha })];
    expect(answerOf(servers, circumstances)).toBe(`decide for ${decision}`);
  });
});

describe('a running primary is reported', () => {
  test.each<[string, readonly KnownServer[], string | null]>([
    ['if it is kept', [primary('alpha')], 'alpha'],
    ['if it is superseded', [primary('alpha', { isSuperseded: true }), standby('beta')], 'alpha'],
    ['but not if the rivals are stopped', [standby('alpha', stoppedPrimary), standby('beta', stoppedPrimary)], null],
    ['but not if only a standby runs', [standby('beta')], null],
  ])('%s', (_when, servers, name) => {
    expect(runningPrimaryOf(rank(servers, vacancy).answer)?.name ?? null).toBe(name);
  });
});

describe('without a running primary', () => {
  test.each<[string, Over, string]>([
    ['a stopped primary with more WAL is started', { ...stoppedPrimary, ...further }, 'start alpha'],
    ['a standby that has all WAL of the stopped primary is promoted', stoppedPrimary, 'promote beta'],
    ['data with an obstacle is passed over', { ...further, obstacle: 'it is tagged nofailover' }, 'promote beta'],

    [
      "a superseded primary with more of the standby's timeline leaves the choice open",
      { ...stoppedPrimary, ...further, ...superseded },
      'decide for nobody against alpha, beta',
    ],
  ])('%s', (_rule, alpha, answer) => {
    expect(answerOf([standby('alpha', alpha), standby('beta')])).toBe(answer);
  });

  test.each<[string, Over, string]>([
    ['a primary is a rival', stoppedPrimary, 'decide for beta against alpha'],
    ['a standby is no rival', {}, 'promote beta'],
    ['a superseded primary is no rival', { ...stoppedPrimary, ...superseded }, 'promote beta'],
    ['a primary whose WAL is unknown is no rival', { ...stoppedPrimary, ...unread }, 'promote beta'],
  ])('on an earlier timeline, %s', (_rule, alpha, answer) => {
    expect(answerOf([standby('alpha', alpha), standby('beta', at(end, 2))])).toBe(answer);
  });

  test('two stopped primaries are rivals, even with the same timeline number', () => {
    const servers = [standby('alpha', stoppedPrimary), standby('beta', { ...stoppedPrimary, ...further })];
    expect(answerOf(servers)).toBe('decide for beta against alpha');
  });

  test('nothing is named if all data has an obstacle', () => {
    expect(answerOf([standby('alpha', silent), standby('beta', superseded)])).toBe('none');
  });

  test('the best standby is one that runs and has no obstacle', () => {
    const unusable = [
      standby('alpha', { ...further, ...stopped }),
      standby('beta', { ...further, obstacle: 'it is tagged nofailover' }),
    ];
    expect(bestStandby(rank([...unusable, standby('gamma')], vacancy))?.name).toBe('gamma');
    expect(bestStandby(rank(unusable, vacancy))).toBeNull();
  });
});

describe('the order puts', () => {
  const lacking: Over = { mayLackCommits: true };
  const urgent: Over = { bid: { priority: 2 } };

  // The worse server has the advantage of the next rule, and the earlier name.
  test.each<[string, Over, Over]>([
    ['known data before unknown data', superseded, unread],
    ['current data before superseded data', {}, { ...superseded, ...further }],
    ['a later timeline before a further position', at(end, 2), further],
    ['more WAL before more slots', { ...at(end + 1n), slotRisk: 1 }, {}],
    ['more slots before admitted consumers', refusing, { slotRisk: 1 }],
    ['admitted consumers before a synchronous standby', lacking, refusing],
    ['a synchronous standby before a running one', stopped, lacking],
    ['a running standby before a stopped primary', {}, stoppedPrimary],
    ['a stopped primary before a stopped standby', stoppedPrimary, { ...stopped, ...urgent }],
    ['a higher priority before an earlier name', urgent, {}],
  ])('%s', (_rule, better, worse) => {
    const servers = [standby('alpha', worse), standby('beta', better)];
    expect(namesOf(rank(servers, vacancy).order)).toEqual(['beta', 'alpha']);
    expect(namesOf(rank(servers.toReversed(), vacancy).order)).toEqual(['beta', 'alpha']);
  });
});

describe('a server', () => {
  test.each<[string, Over, readonly string[]]>([
    ['that has shown its data is ranked, also without an agent', { hasAgent: false }, ['order']],
    ['with known data and an obstacle is ranked', { obstacle: 'it is tagged nofailover' }, ['order']],
    ['that its agent can start is ranked without a position', { ...stopped, end: null }, ['order']],
    ['whose agent knows only its role is ranked, and may have more', { ...stopped, ...unread }, ['order', 'unheard']],
    ['whose agent knows nothing may have more', { ...stopped, ...unread, role: null }, ['unheard']],
    ['without an agent may have more', silent, ['unheard']],
    ['that has only answered as a standby may have more', { ...unread, hasAgent: false }, ['unheard']],
    ['that is superseded is not awaited', { ...stopped, ...unread, ...superseded }, ['order']],
    ['that is no member is not awaited', { ...silent, isMember: false }, []],
    ['that runs as a primary is neither ranked nor awaited', { ...unread, role: 'primary' }, []],
  ])('%s', (_rule, over, lists) => {
    const ranking = rank([standby('beta', over)], vacancy);
    expect((['order', 'unheard'] as const).filter((list) => ranking[list].length > 0)).toEqual(lists);
  });

  test('that may have more is listed by name', () => {
    const servers = ['beta', 'gamma', 'alpha'].map((name) => standby(name, silent));
    expect(namesOf(rank(servers, vacancy).unheard)).toEqual(['alpha', 'beta', 'gamma']);
  });
});

describe('against a running standby', () => {
  const beta = standby('beta');

  test.each<[string, Over, number]>([
    ['a running server that lacks one byte is behind', at(end - 1n), -1],
    ['a stopped server that lacks only trailing zeros is level', { ...stopped, ...at(end - trailingZeroBytes) }, 0],
    ['a stopped server that lacks more is behind', { ...stopped, ...at(end - trailingZeroBytes - 1n) }, -1],
    ['a stopped server with one more byte is ahead', { ...stopped, ...at(end + 1n) }, 1],
    ['a stopped server on a later timeline is ahead', { ...stopped, ...at(end - 8n, 2) }, 1],
  ])('%s', (_rule, over, sign) => {
    expect(compareEnds(standby('alpha', over), beta)).toBe(sign);
    expect(compareEnds(beta, standby('alpha', over))).toBe(0 - sign);
  });

  test('an unknown end is not compared', () => {
    expect(compareEnds(standby('alpha', unread), beta)).toBeNull();
    expect(compareEnds(beta, standby('alpha', unread))).toBeNull();
  });

  test.each<[string, Over, boolean]>([
    ['further WAL has more commits', further, true],
    ['the same WAL has no more commits', {}, false],
    ['unknown WAL has no more commits', unread, false],
    ['a superseded primary of its timeline can have more', { ...stoppedPrimary, ...superseded, ...further }, true],
    ['a superseded primary of another timeline cannot', { ...stoppedPrimary, ...superseded, ...at(end, 2) }, false],
    ['a diverged standby cannot', { ...superseded, ...further }, false],
  ])('%s', (_rule, over, hasMore) => {
    expect(hasMoreData(standby('alpha', over), beta)).toBe(hasMore);
  });
});

test.each<[string, Over, Over, boolean]>([
  ['less is lost with more WAL, even with fewer slots', { ...further, slotRisk: 1 }, {}, true],
  ['less is lost with the same WAL and more slots', refusing, { slotRisk: 1 }, true],
  ['less is lost with the same WAL and slots, and more consumers', {}, refusing, true],
  ['admitted consumers do not make up for a slot', { slotRisk: 1 }, refusing, false],
  ['slots do not make up for WAL', {}, { ...further, slotRisk: 1 }, false],
  ['slots do not make up for unknown WAL', unread, { slotRisk: 1 }, false],
  ['the slots of a diverged standby do not count', superseded, { slotRisk: 1 }, false],
  ['equal servers lose the same', refusing, refusing, false],
])('%s', (_rule, alpha, beta, isLess) => {
  expect(losesLess(standby('alpha', alpha), standby('beta', beta))).toBe(isLess);
});
