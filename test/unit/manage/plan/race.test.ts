import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import { sentenceOf } from '../../../../src/domain/reason.ts';
import { unfitBecause } from '../../../../src/manage/plan/fitness.ts';
import { ownBid } from '../../../../src/manage/plan/race.ts';
import { dueAtPromotion } from '../../../../src/slots/view/positions.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aRequest,
  aTerm,
  bidding,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
  withBidRead,
} from '../../../support/lead.ts';
import { after, failed, holdOf, kindsOf, later, type Undated } from '../../../support/situations.ts';
import { aKey, aStatus, because, nowMs, sessionOf } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

/** `beta`, a standby whose stream has ended, `agoMs` after the leader key was found to be nobody's. */
function beta(keys: Partial<ClusterKeys> = {}, agoMs = 0, over: Pieces = {}): View {
  const { lead, look, ...rest } = over;
  return managed('beta', {
    keys: vacantKeys(keys),
    look: { receiver: null, ...look },
    lead: joined({ vacant: { sinceMs: nowMs - agoMs, after: term, openSinceMs: nowMs - agoMs } }, lead),
    ...rest,
  });
}
const acquires = (view: View): boolean => kindsOf(view).includes('acquire_leader');
const withGamma = (gamma: Parameters<typeof bidding>[1]): Partial<ClusterKeys> => ({
  members: new Map([...membersKey('beta'), ['gamma', bidding('gamma', gamma)]]),
});

describe('L3: the race', () => {
  test('is won at once by the only one who is left', () => expect(acquires(beta())).toBe(true));

  test('is not begun while another member makes a cluster', () => {
    const initialize = aKey('', { session: sessionOf('gamma') });
    expect(holdOf(beta({ initialize }), 'leader key')).toBe('another member is bootstrapping the cluster');
  });

  test('waits a second for the bids of all that are alive', () => {
    const keys = { members: membersKey('beta', 'gamma') };
    expect(holdOf(beta(keys), 'leader key')).toBe('waiting for gamma to enter the election');
    expect(acquires(beta(keys, 1_000))).toBe(true);
  });

  test('a bid of an earlier race does not count', () => {
    expect(acquires(beta(withGamma({ after: term - 1, unfit: 'x' })))).toBe(false);
    expect(acquires(beta(withGamma({ after: term + 1, unfit: 'x' })))).toBe(true);
  });

  test('a term that ended before it was listed is learned from the bids, unless it is beyond the index', () => {
    const bidAt = (index: number) => {
      const keys = vacantKeys({ ...withGamma({ after: term + 5 }), index });
      return ownBid(after(beta(), [{ kind: 'keys', keys }]))?.after;
    };
    expect(bidAt(term + 1_000)).toBe(term + 5);
    expect(bidAt(term + 4)).toBe(term);
  });

  test.each([
    ['the newest timeline', { timeline: 2, position: 0x4000n }, { timeline: 0, position: 0x6000n }, 30_000],
    ['on one timeline the furthest', { position: 0x5001n }, { position: 0x4fffn }, 30_000],
    ['among equals the one with more slots ready', { unreadySlots: 0, priority: 9 }, { unreadySlots: 1 }, 2_000],
    ['among equals the one with the higher priority', { priority: 2 }, { priority: 0 }, 2_000],
  ])('%s goes first, the next best after its head start', (_title, better, worse, headMs) => {
    expect(holdOf(beta(withGamma(better), headMs - 100), 'leader key')).toBe('it ranks behind gamma');
    expect(acquires(beta(withGamma(better), headMs))).toBe(true);
    expect(acquires(beta(withGamma(worse)))).toBe(true);
  });

  describe('between sites', () => {
    const atSites = (gamma: Parameters<typeof bidding>[1], over: Partial<ClusterKeys> = {}, agoMs = 0): View => {
      const bid = bidding('gamma', gamma);
      const other = ['gamma', { ...bid, value: { ...bid.value!, site: 'dc1' } }] as const;
      const status = aKey(aStatus({ currentSite: 'dc1' }), { modifyIndex: 60 });
      const keys = { members: new Map([...membersKey('beta'), other]), status, ...over };
      return beta(keys, agoMs, { self: { site: 'dc2' } });
    };

    test('among equals the one at the last leader’s site goes first, whatever its priority', () => {
      expect(holdOf(atSites({ priority: 0 }), 'leader key')).toBe('it ranks behind gamma');
      expect(acquires(atSites({ priority: 0 }, {}, 2_000))).toBe(true);
      const elsewhere = { status: aKey(aStatus({ currentSite: 'dc3' }), { modifyIndex: 60 }) };
      expect(acquires(atSites({ priority: 0 }, elsewhere))).toBe(true);
    });

    test('neither a byte of WAL nor a slot is given up for it', () => {
      expect(acquires(atSites({ position: 0x4fffn }))).toBe(true);
      expect(acquires(atSites({ unreadySlots: 1 }))).toBe(true);
    });

    test('a switchover that names a site goes there, to whom has as much', () => {
      const to = (site: string) => ({ failover: aRequest({ candidate: null, site }) });
      expect(acquires(atSites({}, to('dc2')))).toBe(true);
      expect(holdOf(atSites({}, to('dc1')), 'leader key')).toBe('it ranks behind gamma');
      // A request may wait for its time, or for those slots, when the leader dies.
      expect(acquires(atSites({ unreadySlots: 1 }, to('dc1')))).toBe(true);
      expect(acquires(atSites({ position: 0x4fffn }, to('dc1')))).toBe(true);
    });
  });

  test('while the lock delay lasts, the first tries all the time, and those who are next do not overtake it', () => {
    const acquire = { kind: 'acquire_leader', session: sessionOf('beta'), initialize: null, outdated: null } as const;
    const refused = after(beta(withGamma({ position: 0x4fffn })), [failed(acquire, { refused: true })]);
    expect(refused.memory.lead.vacant?.isKeyDelayed).toBe(true);
    expect(acquires(later(refused, 100))).toBe(false);
    expect(acquires(later(refused, 200))).toBe(true);
    const next = (agoMs: number): View =>
      beta(withGamma({ priority: 2 }), agoMs, { lead: { vacant: { isKeyDelayed: true } } });
    expect(holdOf(next(11_900), 'leader key')).toBe('it ranks behind gamma');
    expect(acquires(next(12_000))).toBe(true);
  });

  test('a bid that rests on a look from before the end of the stream is waited for, and nobody leads by one', () => {
    const old = bidding('gamma', { position: 0x4fffn, isProvisional: true });
    const keys = { members: new Map([...membersKey('beta'), ['gamma', old]]) };
    expect(holdOf(beta(keys), 'leader key')).toBe('waiting for gamma to enter the election');
    expect(acquires(beta(keys, 1_000))).toBe(true);
    // The stream ends with the leader, and the look that shows it may have read the position before that.
    const lookAt = (startedAtMs: number): Undated => {
      const { look } = beta().local;
      return { kind: 'look', startedAtMs, look: { ...look!, receivedLsn: 0x5100n } };
    };
    const streaming = managed('beta', { keys: managedKeys() });
    const vacant = after(streaming, [{ kind: 'keys', keys: vacantKeys() }]);
    expect(ownBid(vacant)).toMatchObject({ isProvisional: true, position: 0x5000n });
    const ended = after(vacant, [lookAt(vacant.nowMs + 10)]);
    expect(ownBid(ended)).toMatchObject({ isProvisional: true, position: 0x5100n });
    expect(holdOf(ended, 'leader key')).toBe(
      'its WAL position is being checked again, because more WAL may have arrived',
    );
    const again = after(ended, [lookAt(ended.nowMs + 10)]);
    expect(ownBid(again)?.isProvisional).toBe(false);
    expect(acquires(again)).toBe(true);
  });

  test('one that can not lead is waited for by nobody', () => {
    expect(acquires(beta(withGamma({ position: 0x9000n, unfit: 'it is tagged nofailover' })))).toBe(true);
  });

  test('nobody takes the key with too little of its own lease left, nor without Consul', () => {
    expect(holdOf(beta({}, 0, { renewedAgoMs: 5_000 }), 'leader key')).toBe('the lease is too close to expiry');
    const broken = { kind: 'broken', sinceMs: nowMs, why: 'x' } as const;
    const view = beta();
    expect(acquires({ ...view, consul: { ...view.consul, contact: broken } })).toBe(false);
  });
});

describe('L8: the former leader may still live', () => {
  test('a standby that was started after it had gone leaves it the time of ttl to come back', () => {
    const late = (agoMs: number, over: Partial<ClusterKeys> = {}): View =>
      beta(over, agoMs, { lead: { streamedRun: null } });
    expect(holdOf(late(29_900), 'leader key')).toMatch(
      /^waiting for alpha: this agent did not see its server stream from alpha/,
    );
    expect(acquires(late(30_000))).toBe(true);
    // The key sync says who has everything that was acknowledged, and an operator decides for himself.
    const config = leadConfig({ synchronousMode: true });
    const sync = aKey({ leader: 'alpha', standbys: ['beta'] });
    expect(acquires(beta({ sync }, 100, { lead: { streamedRun: null }, config }))).toBe(true);
    expect(acquires(late(100, { failover: aRequest({ leader: null }) }))).toBe(true);
  });

  test('its agent is alive: only its bid says that its server writes no more', () => {
    const alive = (alpha = memberKeyOf('alpha')): Partial<ClusterKeys> => ({
      members: new Map([['alpha', alpha], ...membersKey('beta')]),
    });
    expect(holdOf(beta(alive(), 60_000), 'leader key')).toBe('the former leader alpha may still accept writes');
    const stopped = bidding('alpha', { unfit: 'its server is not running' });
    expect(acquires(beta(alive(stopped)))).toBe(true);
  });

  test('turns begin when it is out of the way: the best goes first after any wait', () => {
    const gamma = bidding('gamma', { priority: 2 });
    const members = (alpha: ReturnType<typeof memberKeyOf>): Partial<ClusterKeys> => ({
      members: new Map([['alpha', alpha], ['gamma', gamma], ...membersKey('beta')]),
    });
    const waiting = beta(members(memberKeyOf('alpha')), 60_000, { lead: { vacant: { openSinceMs: null } } });
    const stopped = bidding('alpha', { unfit: 'its server is not running' });
    const keys = vacantKeys(members(stopped));
    const open = after(later(waiting, 1_000), [{ kind: 'keys', keys }]);
    expect(holdOf(open, 'leader key')).toBe('it ranks behind gamma');
    expect(holdOf(later(open, 1_800), 'leader key')).toBe('it ranks behind gamma');
    expect(acquires(later(open, 2_000))).toBe(true);
  });

  test('its agent is gone and its server still sends: its lease is waited for', () => {
    const look = { receiver: { ...managed('beta').local.look!.receiver! } };
    expect(holdOf(beta({}, 9_900, { look }), 'leader key')).toBe('it still receives WAL from alpha');
    expect(acquires(beta({}, 10_000, { look }))).toBe(true);
  });
});

describe('L2: who can not lead', () => {
  const unfit = (view: View): string | null => {
    const why = unfitBecause(view);
    return why === null ? null : sentenceOf(why);
  };
  const behind = { status: aKey(aStatus({ optime: 0x5000n + 1_048_577n })) };
  const verdicts = [
    { slot: 'orders', type: 'logical', verdict: { kind: 'not_ready', reason: because('x') }, position: null },
  ];
  const asStandby = { timeline: 1, verdicts, published: new Map(), reached: null } as const;
  const unready = (guard: 'prefer' | 'require' | 'off', agoMs: number): View => {
    const view = beta({}, agoMs, { config: leadConfig({ promotionGuard: guard }) });
    return { ...view, memory: { ...view.memory, asStandby } } as View;
  };

  test.each<[string, View]>([
    ['it is tagged nofailover', beta({}, 0, { self: { tags: { ...noTags, nofailover: true } } })],
    ['the cluster is paused', beta({}, 0, { config: leadConfig({}, { pause: true }) })],
    ['it is not synchronous', sync({ leader: 'alpha', standbys: ['gamma'] })],
    ['it is on timeline 1, the newest is 2', onOldTimeline()],
    ['it has WAL on timeline 1 after 0/4000, where a later leader forked off', superseded()],
  ])('%s', (why, view) => {
    expect(unfit(view)?.replace(/ \(slotkeeper failover --candidate beta .*\)$/, '')).toBe(why);
    expect(ownBid(view)?.unfit).toBe(unfit(view));
    expect(acquires(view)).toBe(false);
  });

  test('a standby that is beyond a lower position of a later history entry', () => {
    const ended = (timeline: number, lsn: bigint) => ({ timeline, lsn, reason: '', timestamp: null, newLeader: null });
    const view = beta({ history: aKey([ended(1, 0x9000n), ended(2, 0x3000n)]) });
    expect(unfit(view)).toContain('it has WAL on timeline 1 after 0/3000');
  });

  test('whoever is further behind than maximum_lag_on_failover', () => {
    const view = beta(behind);
    expect(unfit({ ...view, memory: { ...view.memory, lastStatus: behind.status.value } })).toMatch(/behind/);
  });

  test('a standby whose lag is unknown, because the status of another leader is lost', () => {
    const ledBy = (leader: string): View => beta({ status: null, terms: aKey([aTerm({ leader })]) });
    expect(unfit(ledBy('alpha'))).toMatch(/its lag is unknown/);
    expect(unfit(ledBy('beta'))).toBeNull();
    expect(dueAtPromotion(ledBy('alpha'))).toBe(0x5000n + 512n * 1024n * 1024n);
    expect(dueAtPromotion(ledBy('beta'))).toBeNull();
  });

  test('whoever is in the key sync can, however much it lacks of what was never acknowledged', () => {
    const lastStatus = behind.status.value;
    const far = (view: View): View => ({ ...view, memory: { ...view.memory, lastStatus } });
    expect(unfit(far(sync({ leader: 'alpha', standbys: ['beta'] })))).toBeNull();
    expect(unfit(far(sync({ leader: 'alpha', standbys: ['gamma'] })))).toMatch(/not synchronous/);
    // While the key says of nobody that it has everything, the lag counts.
    expect(unfit(far(sync({ leader: null, standbys: [] })))).toMatch(/behind/);
  });

  test('where nobody can, it is a problem that says why, and what gets past it', () => {
    const noLeader = (view: View) => plan(view).problems.find(({ code }) => code === 'no_leader');
    const stuck = (agoMs: number, keys: Partial<ClusterKeys> = {}): View =>
      beta({ sync: aKey({ leader: 'alpha', standbys: ['gamma'] }), ...keys }, agoMs, {
        config: leadConfig({ synchronousMode: true }),
      });
    expect(noLeader(stuck(14_000))).toBeUndefined();
    expect(noLeader(stuck(15_000))?.what).toMatch(/not synchronous$/);
    expect(textOf(noLeader(withBidRead(stuck(15_000)))?.fix ?? null)).toMatch(
      /run `slotkeeper failover demo --candidate beta`\. Risk: [^`]+$/,
    );
    // Somebody else is about to lead, and has thirty seconds.
    expect(noLeader(stuck(15_000, withGamma({})))).toBeUndefined();
    expect(noLeader(stuck(30_000, withGamma({})))).toBeDefined();
  });

  test('L4: slots that are not ready: require keeps it out, prefer lets it wait two seconds, off does nothing', () => {
    expect(acquires(unready('require', 60_000))).toBe(false);
    expect(acquires(unready('prefer', 1_900))).toBe(false);
    expect(acquires(unready('prefer', 2_000))).toBe(true);
    expect(acquires(unready('off', 0))).toBe(true);
  });

  test('a server that may write makes no bid', () => {
    expect(ownBid(beta({}, 0, { lead: { vacant: { sinceMs: nowMs, after: term }, mayWriteSinceMs: 0 } }))).toBeNull();
  });

  function sync(value: { leader: string | null; standbys: readonly string[] }): View {
    return beta({ sync: aKey(value) }, 0, { config: leadConfig({ synchronousMode: true }) });
  }
  function onOldTimeline(): View {
    const terms = aKey([aTerm(), aTerm({ term: 35, leader: 'gamma', timeline: 2, from: 0x9000n })]);
    return beta({ terms }, 0, { config: leadConfig({ checkTimeline: true }) });
  }
  function superseded(): View {
    return beta({ terms: aKey([aTerm(), aTerm({ term: 35, leader: 'gamma', timeline: 2, from: 0x4000n })]) });
  }
});

describe('a request that names the next leader', () => {
  test('the candidate does not wait for anybody; the others wait ten seconds for it', () => {
    const failover = aRequest({ candidate: 'gamma' });
    const members = new Map([...membersKey('beta'), ['gamma', bidding('gamma', { position: 0x4000n })]]);
    expect(holdOf(beta({ failover, members }, 9_900), 'leader key')).toBe('gamma is the requested candidate');
    expect(acquires(beta({ failover, members }, 10_000))).toBe(true);
    const unfit = new Map([...membersKey('beta'), ['gamma', bidding('gamma', { unfit: 'x' })]]);
    expect(acquires(beta({ failover, members: unfit }))).toBe(true);
    const gamma = new Map([...membersKey('beta'), ['gamma', bidding('gamma', { position: 0x6000n })]]);
    expect(acquires(beta({ failover: aRequest(), members: gamma }))).toBe(true);
  });

  test('in pause only the candidate leads, and not before the former leader is known to be none', () => {
    const config = leadConfig({}, { pause: true });
    const failover = aRequest({ leader: null });
    const gone = beta({ failover }, 60_000, { config });
    expect(holdOf(gone, 'leader key')).toMatch(/it is not fenced while the cluster is paused/);
    const lead = { vacant: { pausedUntilMs: Infinity } };
    expect(acquires(beta({ failover: aRequest({ leader: null, force: true }) }, 0, { config, lead }))).toBe(true);
  });

  test('after a pause a former leader that is not heard of is given the time of a lease to hear of its end', () => {
    const pausedAgo = (agoMs: number, over: Pieces = {}): View =>
      beta({}, 60_000, { ...over, lead: joined({ vacant: { pausedUntilMs: nowMs - agoMs } }, over.lead) });
    expect(holdOf(pausedAgo(9_999), 'leader key')).toBe(
      'the former leader alpha may not know yet that the cluster was resumed',
    );
    expect(acquires(pausedAgo(10_000))).toBe(true);
    const { receiver } = managed('beta').local.look!;
    const streaming = pausedAgo(600_000, { look: { receiver } });
    expect(holdOf(streaming, 'leader key')).toBe('it still receives WAL from alpha');
    const keys = { ...streaming.consul.keys!, sync: aKey({ leader: 'alpha', standbys: ['beta'] }) };
    const synchronous = {
      ...streaming,
      consul: { ...streaming.consul, keys },
      config: leadConfig({ synchronousMode: true }),
    };
    expect(acquires(synchronous)).toBe(true);
  });

  test('that time begins when the pause ends that was on while nobody led', () => {
    const config = leadConfig({}, { pause: true });
    const paused = later(beta({}, 60_000, { config }), 100);
    expect(paused.memory.lead.vacant?.pausedUntilMs).toBe(Infinity);
    const resumed = later({ ...paused, config: leadConfig({}) }, 100);
    expect(resumed.memory.lead.vacant?.pausedUntilMs).toBe(resumed.nowMs);
    expect(later(resumed, 100).memory.lead.vacant?.pausedUntilMs).toBe(resumed.nowMs);
    expect(later(managed('beta', { config }), 100).memory.lead.vacant).toBeNull();
  });
});
