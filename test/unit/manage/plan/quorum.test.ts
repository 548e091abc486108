import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import type { Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { SyncState } from '../../../../src/domain/lead.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { tagsFrom } from '../../../../src/domain/tags.ts';
import { lacksQuorumOfBids, lacksQuorumOfVotes, ownVote } from '../../../../src/manage/plan/quorum-votes.ts';
import { synchronousNames } from '../../../../src/manage/plan/sync-mode.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aBid,
  aRequest,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  vacantKeys,
  withConfig,
  withLead,
} from '../../../support/lead.ts';
import { after, kindsOf } from '../../../support/situations.ts';
import { newPromise } from '../../../support/sync-writes.ts';
import { aKey, aMember, aPrimaryLook, nowMs, sessionOf } from '../../../support/turns.ts';

const config = leadConfig({ synchronousMode: true, quorumCommit: true });
const both: SyncState = { leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 };
const onlyBeta: SyncState = { leader: 'alpha', standbys: ['beta'] };

function member(name: string, extras: Partial<MemberExtras> = {}, over: Partial<Member> = {}): [string, Key<Member>] {
  return [
    name,
    memberKeyOf(name, {
      ...over,
      extras: { ...aMember(name).extras!, knowsQuorum: true, candidacy: { unfit: null }, ...extras },
    }),
  ];
}

function leading(sync: SyncState, setting: string, streaming: readonly string[], gamma = member('gamma')): View {
  const usual = aPrimaryLook();
  const replication = streaming.map((name) => ({
    ...usual.replication[0]!,
    applicationName: name,
    slotName: name,
    syncState: 'quorum',
  }));
  return managed('alpha', {
    config,
    keys: managedKeys({
      config: aKey(config),
      sync: aKey(sync),
      members: new Map([member('alpha'), member('beta'), gamma]),
    }),
    look: { replication, settings: { ...usual.settings, synchronousStandbyNames: setting } },
  });
}

const polled = (view: View, over: Partial<ServerLook> = {}): View =>
  after(view, [{ kind: 'look', startedAtMs: view.nowMs, look: { ...view.local.look!, ...over } }]);
const settingOf = (view: View): string | null => withConfig(synchronousNames, view);

describe('the leader', () => {
  test('adds a standby to the key before it may acknowledge', () => {
    const view = leading(onlyBeta, 'ANY 1 (beta)', both.standbys);
    expect([newPromise(view), settingOf(view)]).toEqual([both, 'ANY 1 (beta)']);
    expect(settingOf(leading(both, 'ANY 1 (beta)', both.standbys))).toBe('ANY 1 (beta,gamma)');
  });

  test('removes a standby from the key only when the others have its commits', () => {
    const view = leading(both, 'ANY 1 (beta)', ['beta']);
    const flushed = (from: View, flushLsn: bigint): View =>
      polled(from, { currentLsn: 0x9000n, replication: [{ ...view.local.look!.replication[0]!, flushLsn }] });
    const waiting = flushed(flushed(view, 0x5000n), 0x8000n);
    expect(newPromise(waiting)).toBeUndefined();
    expect(newPromise(flushed(waiting, 0x9000n))).toEqual(onlyBeta);
  });

  test('withdraws the quorum when the setting or a second server undermines it', () => {
    expect(newPromise(polled(leading(both, 'ANY 1 (beta,gamma)', both.standbys)))).toBeUndefined();
    expect(newPromise(polled(leading(both, '', both.standbys)))?.standbys).toEqual([]);
    expect(newPromise(polled(leading(both, 'ANY 1 (beta,gamma)', [...both.standbys, 'BETA'])))?.standbys).toEqual([]);
  });

  test('keeps the last quorum in strict mode only', () => {
    const view = leading(both, 'ANY 1 (beta,gamma)', []);
    const strict = { ...view, config: leadConfig({ ...config.lead, synchronousModeStrict: true }) };
    expect(newPromise(view)?.standbys).toEqual([]);
    expect([newPromise(strict), settingOf(strict)]).toEqual([undefined, 'ANY 1 (beta,gamma)']);
  });

  test('leaves out a standby that cannot be promoted', () => {
    const tagged = member('gamma', {}, { tags: tagsFrom({ nofailover: true }) });
    expect(settingOf(leading(both, '', both.standbys, tagged))).toBe('ANY 1 (beta)');
    expect(settingOf(leading(both, '', ['gamma'], tagged))).toBe('ANY 1 (gamma)');
    const unready = withLead(leading(both, '', both.standbys), {
      slotAdvantages: new Map([['beta', new Map([['gamma', nowMs - 60_000]])]]),
    });
    expect(settingOf(unready)).toBe('ANY 1 (beta,gamma)');
    expect(settingOf({ ...unready, config: leadConfig({ ...config.lead, promotionGuard: 'require' }) })).toBe(
      'ANY 1 (beta)',
    );
  });

  test('makes every commit wait for an agent without quorum commit', () => {
    const view = leading(onlyBeta, 'ANY 1 (beta)', both.standbys, ['gamma', memberKeyOf('gamma')]);
    expect(settingOf(view)).toBe('2 ("beta","gamma")');
    expect(plan(view).problems.map(({ code }) => code)).toContain('quorum_unsupported');
  });
});

describe('the election', () => {
  test('needs final bids that are not ahead, or a manual failover', () => {
    const mayAcquire = (voter: [string, Key<Member>], failover: ReturnType<typeof aRequest> | null = null): boolean => {
      const keys = vacantKeys({ sync: aKey(both), failover, members: new Map([member('beta'), voter]) });
      return lacksQuorumOfBids(managed('beta', { config, keys }), aBid()) === null;
    };
    for (const name of ['gamma', 'alpha']) expect(mayAcquire(member(name, { bid: aBid() }))).toBe(true);
    for (const bid of [{ position: 0x5001n }, { position: 0n }, { timeline: 2 }, { isProvisional: true }])
      expect(mayAcquire(member('gamma', { bid: aBid(bid) }))).toBe(false);
    expect(mayAcquire(member('delta', { bid: aBid() }))).toBe(false);
    expect(mayAcquire(member('gamma'), aRequest({ leader: null }))).toBe(true);
  });

  function inBallot(name: string, gamma: Partial<MemberExtras> = {}, sinceMs = nowMs): View {
    const leader = aKey('beta', { modifyIndex: 210, session: sessionOf('beta') });
    const keys = vacantKeys({ leader, sync: aKey(both), members: new Map([member('beta'), member('gamma', gamma)]) });
    return managed(name, { config, keys, lead: { ballot: { term: 210, sinceMs, end: null } } });
  }

  test('begins a term only with votes for that term', () => {
    const vote = { term: 210, timeline: 1, position: 0x1000n };
    expect(kindsOf(inBallot('beta', { vote }))).toContain('publish_terms');
    for (const other of [{ term: 205 }, { position: 0x9000n }]) {
      const kinds = kindsOf(inBallot('beta', { vote: { ...vote, ...other } }));
      expect(kinds.filter((kind) => ['publish_terms', 'publish_sync', 'promote'].includes(kind))).toEqual([]);
    }
    expect(kindsOf(inBallot('beta', {}, nowMs - 10_000))).toContain('release_leader');
  });

  test("counts a Patroni's position as a vote once its key is rewritten, or has stayed the same for ttl", () => {
    const hasVotes = (modifyIndex: number, waitedMs: number): boolean => {
      const view = inBallot('beta', {}, nowMs - waitedMs);
      const patroni = {
        ...memberKeyOf('gamma', { extras: null, xlogLocation: 0x1000n, receiveLsn: 0x1000n }),
        modifyIndex,
      };
      const keys = { ...view.consul.keys!, members: new Map([member('beta'), ['gamma', patroni]]) };
      return lacksQuorumOfVotes({ ...view, consul: { ...view.consul, keys } }) === null;
    };
    const ttlMs = config.ttl * 1_000;
    expect([hasVotes(211, 0), hasVotes(41, ttlMs - 1), hasVotes(41, ttlMs)]).toEqual([true, false, true]);
  });

  test('gets no vote from a standby that is still replaying its own WAL', () => {
    expect(ownVote(polled(inBallot('gamma'), { replaysOwnWal: true }))).toBeNull();
    expect(ownVote(polled(inBallot('gamma')))).toMatchObject({ term: 210 });
  });

  test('is predicted to fail while a needed voter is down', () => {
    const successor = (state: string): string | null =>
      outlookOf(leading(both, '', [], member('gamma', {}, { state })).consul.keys!).successor;
    expect([successor('running'), successor('stopped')]).toEqual(['beta', null]);
  });
});
