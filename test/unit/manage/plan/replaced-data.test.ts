import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { whyNot } from '../../../../src/cluster/candidates.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import { isSyncStandby } from '../../../../src/cluster/sync.ts';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { SyncState } from '../../../../src/domain/lead.ts';
import type { ReplicationClient, ServerLook } from '../../../../src/domain/server.ts';
import { cannotLeadOn } from '../../../../src/manage/plan/acquire.ts';
import { unfitBecause } from '../../../../src/manage/plan/fitness.ts';
import { lacksQuorumOfBids, ownVote } from '../../../../src/manage/plan/quorum-votes.ts';
import { withListedData } from '../../../../src/manage/plan/sync-data.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aBid,
  aDisk,
  aRequest,
  down,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  term,
  vacantKeys,
  withBidRead,
  withLead,
} from '../../../support/lead.ts';
import { actionsOf, after, failuresOf, kindsOf } from '../../../support/situations.ts';
import { aKey, aMember, aPrimaryLook, nowMs, sessionOf } from '../../../support/turns.ts';

const strict = leadConfig({ synchronousMode: true, synchronousModeStrict: true });
const quorum = leadConfig({ synchronousMode: true, synchronousModeStrict: true, quorumCommit: true });
const listedAt = 0x4100n;
const entry = (name: string) => [name, { id: `data of ${name}`, position: listedAt }] as const;
const sync: SyncState = { leader: 'alpha', standbys: ['beta'], data: new Map([entry('alpha'), entry('beta')]) };

function member(name: string, extras: Partial<MemberExtras> = {}): [string, Key<Member>] {
  const usual = { ...aMember(name).extras!, knowsQuorum: true, candidacy: { unfit: null } } as const;
  return [name, memberKeyOf(name, { extras: { ...usual, dataId: `data of ${name}`, ...extras } })];
}

const at = (position: bigint): Partial<ServerLook> => ({ receivedLsn: position, replayedLsn: position });
const polled = (view: View, over: Partial<ServerLook> = {}): View =>
  after(view, [{ kind: 'look', startedAtMs: view.nowMs, look: { ...view.local.look!, ...over } }]);
const written = (view: View): SyncState | undefined => actionsOf(view, 'publish_sync')[0]?.sync;

describe('in an election', () => {
  function beta(look: Partial<ServerLook>, keys: Partial<ClusterKeys> = {}, sinceMs = nowMs - 1_000): View {
    return managed('beta', {
      config: strict,
      keys: vacantKeys({ sync: aKey(sync), ...keys }),
      look: { dataId: 'data of beta', ...at(listedAt), ...look },
      lead: { vacant: { sinceMs } },
    });
  }

  test('a listed standby leads only with the listed data', () => {
    expect(unfitBecause(beta({}))).toBeNull();
    expect(unfitBecause(beta({ dataId: 'a copy' }))).toMatchObject({ cause: { code: 'data_replaced' } });
    expect(unfitBecause(beta(at(listedAt - 8n)))).toMatchObject({ cause: { code: 'data_older' } });
  });

  test('a poll of a stream from before the vacancy is not compared', () => {
    expect(unfitBecause(beta(at(listedAt - 8n), {}, nowMs + 1))).toBeNull();
  });

  test('WAL that a delayed standby has not replayed yet counts', () => {
    expect(unfitBecause(beta({ ...at(0x1000n), ownWalEnd: listedAt }))).toBeNull();
  });

  test('a key without listed data keeps its meaning', () => {
    const keys = { sync: aKey({ leader: 'alpha', standbys: ['beta'] }) };
    expect(unfitBecause(beta({ dataId: 'a copy', ...at(0x1000n) }, keys))).toBeNull();
  });

  test('a problem names the cause and the failover that overrules it', () => {
    const { problems } = plan(withBidRead(beta({ dataId: 'a copy' }, {}, nowMs - 60_000)));
    const { what, fix } = problems.find(({ code }) => code === 'no_leader')!;
    expect(what).toMatch(/was replaced/);
    expect(textOf(fix)).toContain('failover demo --candidate beta');
    expect(unfitBecause(beta({ dataId: 'a copy' }, { failover: aRequest({ leader: null }) }))).toBeNull();
  });

  describe('after quorum commit', () => {
    const data = new Map([entry('alpha'), entry('beta'), entry('gamma')]);
    const both = aKey({ leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1, data });

    test.each(['gamma', 'alpha'])('the bid of %s is no vote if its data was replaced', (voter) => {
      const isElected = (extras: Partial<MemberExtras>): boolean => {
        const keys = vacantKeys({ sync: both, members: new Map([member('beta'), member(voter, extras)]) });
        return lacksQuorumOfBids(managed('beta', { config: quorum, keys }), aBid()) === null;
      };
      expect(isElected({ bid: aBid({ position: listedAt }) })).toBe(true);
      expect(isElected({ bid: aBid({ position: listedAt - 8n }) })).toBe(false);
      expect(isElected({ bid: aBid({ position: listedAt }), dataId: 'a copy' })).toBe(false);
    });

    test('replaced data casts no vote, which an older candidate would count', () => {
      const leader = aKey('beta', { modifyIndex: 210, session: sessionOf('beta') });
      const keys = vacantKeys({ leader, sync: both, members: new Map([member('beta'), member('gamma')]) });
      const gamma = managed('gamma', {
        config: quorum,
        keys,
        lead: { ballot: { term: 210, sinceMs: nowMs, end: null } },
      });
      expect(ownVote(polled(gamma, at(listedAt)))).not.toBeNull();
      expect(ownVote(polled(gamma, at(listedAt - 8n)))).toBeNull();
      expect(ownVote(polled(gamma, { ...at(listedAt), dataId: 'a copy' }))).toBeNull();
    });
  });
});

test.each<Partial<MemberExtras>>([
  { dataId: 'a copy', candidacy: { unfit: 'it is a copy', unfitCode: 'data_replaced' } },
  { candidacy: { unfit: 'it is older', unfitCode: 'data_older' } },
])('status and switchover agree with the election: %j', (extras) => {
  const verdicts = (beta: Partial<MemberExtras>): unknown => {
    const members = new Map([member('alpha'), member('beta', beta)]);
    const keys = managedKeys({ config: aKey(strict), sync: aKey(sync), members });
    const refusal = whyNot(keys, 'beta', { kind: 'switchover', config: strict, acceptsUnreadySlots: true });
    return [isSyncStandby(keys, 'beta'), outlookOf(keys).successor, refusal?.code];
  };
  expect(verdicts({})).toEqual([true, 'beta', undefined]);
  expect(verdicts(extras)).toEqual([false, null, 'candidate_not_synchronous']);
});

test('a new leader lowers an inherited position to the end of its own WAL only if it knows that end', () => {
  const inherited = (look: Partial<ServerLook>): bigint | undefined => {
    const view = managed('beta', { config: strict, keys: vacantKeys({ sync: aKey(sync) }), look });
    return withListedData(view, { leader: 'beta', standbys: ['alpha'] }).data?.get('alpha')?.position;
  };
  expect(inherited(at(listedAt - 8n))).toBe(listedAt - 8n);
  expect(inherited({ receivedLsn: null, replayedLsn: null })).toBe(listedAt);
});

describe('the leader', () => {
  function alpha(row: Partial<ReplicationClient>, beta: Partial<MemberExtras> = {}, config = strict): View {
    const usual = aPrimaryLook();
    const replication = [
      { ...usual.replication[0]!, syncState: 'sync', replayLsn: listedAt, flushLsn: listedAt, ...row },
    ];
    const members = new Map([member('alpha'), member('beta', beta)]);
    const settings = { ...usual.settings, synchronousStandbyNames: '1 ("beta")' };
    return managed('alpha', {
      config,
      keys: managedKeys({ config: aKey(config), sync: aKey(sync), members }),
      look: { dataId: 'data of alpha', flushedLsn: listedAt, replication, settings },
      lead: { synchronous: new Map([['beta', 0n]]) },
    });
  }

  test('advances the listed positions once a second at most, and only to the end of a record', () => {
    const refreshed = (view: View): SyncState | undefined =>
      written(view) ?? actionsOf(view, 'publish_status')[0]?.listed?.sync;
    const positionOf = (view: View): bigint | undefined => refreshed(polled(view))?.data?.get('beta')?.position;
    expect(refreshed(polled(alpha({})))).toBeUndefined();
    expect(positionOf(alpha({ flushLsn: 0x4200n }))).toBe(0x4200n);
    expect(positionOf(alpha({ flushLsn: 0x6000n, replayLsn: 0x4300n }))).toBe(0x4300n);
    const justWritten = { proof: null, isBreached: false, refresh: { index: 0, atMs: nowMs - 500 } };
    expect(positionOf(withLead(alpha({ flushLsn: 0x4200n }), { quorum: justWritten }))).toBeUndefined();
  });

  describe('when status is due too', () => {
    const moved = polled(alpha({ flushLsn: 0x4200n }));

    test('writes new positions in the same transaction', () => {
      const listed = actionsOf(moved, 'publish_status')[0]?.listed;
      expect(listed?.sync.data?.get('beta')?.position).toBe(0x4200n);
      expect(listed?.index).toBe(moved.consul.keys?.sync?.modifyIndex);
      expect(written(moved)).toBeUndefined();
    });

    test('writes other members first, in a transaction of their own', () => {
      const view = polled(alpha({}, { dataId: 'a copy' }));
      expect(written(view)?.standbys).toEqual([]);
      expect(actionsOf(view, 'publish_status').map(({ listed }) => listed)).toEqual([undefined]);
    });

    test.each(['publish_status', 'publish_sync'])('writes the keys apart after %s has failed', (kind) => {
      const failure = { count: 1, sinceMs: 0, lastAtMs: nowMs - 5_000, message: 'no', sqlstate: null, trouble: null };
      const view = { ...moved, failures: failuresOf([[kind, failure]]) };
      expect(written(view)?.data?.get('beta')?.position).toBe(0x4200n);
      expect(actionsOf(view, 'publish_status').map(({ listed }) => listed)).toEqual([undefined]);
    });
  });

  test('does not list a standby whose key dates from before its server answered', () => {
    const listedWith = (beta: Partial<Member>): readonly string[] | undefined => {
      const view = alpha({});
      const members = new Map([member('alpha'), ['beta', memberKeyOf('beta', beta)]]);
      const keys = { ...view.consul.keys!, members, sync: aKey({ leader: 'alpha', standbys: [] }) };
      return written(polled({ ...view, consul: { ...view.consul, keys } }))?.standbys;
    };
    expect(listedWith({ state: 'starting' })).toBeUndefined();
    expect(listedWith({ ...member('beta')[1].value, state: 'starting' })).toEqual(['beta']);
    expect(listedWith({ state: 'running' })).toEqual(['beta']);
  });

  test.each([strict, quorum])('removes a standby with replaced data from the key, even the last one', (config) => {
    expect(written(polled(alpha({}, { dataId: 'a copy' }, config)))?.standbys).toEqual([]);
    const behind = polled(alpha({ flushLsn: 0x1000n, replayLsn: 0x1000n }, {}, config));
    expect(written(behind)?.standbys).toEqual([]);
    // Reaching the listed position again is not enough.
    expect(written(polled(behind, { replication: alpha({}).local.look!.replication }))?.standbys).toEqual([]);
  });

  test('does not start older data as the primary, and releases the key', () => {
    const stopped = (checkpointLsn: bigint): View =>
      managed('alpha', {
        config: strict,
        keys: managedKeys({ sync: aKey(sync) }),
        local: down(aDisk({ checkpointLsn })),
        lead: { mayWriteSinceMs: null },
      });
    expect(actionsOf(stopped(listedAt), 'start_server')).toMatchObject([{ term }]);
    expect(actionsOf(stopped(listedAt - 8n), 'start_server')).toEqual([]);
    expect(kindsOf(stopped(listedAt - 8n))).toContain('release_leader');
  });

  test('does not start a copy, or older data that was not shut down, as the primary', () => {
    const starts = (found: { dataId: string; walEnd?: bigint }): boolean =>
      kindsOf(
        managed('alpha', {
          config: strict,
          keys: managedKeys({ sync: aKey(sync) }),
          local: down(aDisk({ state: 'in production', checkpointLsn: 0x1000n }, found)),
          lead: { mayWriteSinceMs: null },
        }),
      ).includes('start_server');
    expect(starts({ dataId: 'data of alpha', walEnd: listedAt })).toBe(true);
    expect(starts({ dataId: 'data of alpha' })).toBe(true);
    expect(starts({ dataId: 'data of alpha', walEnd: listedAt - 8n })).toBe(false);
    expect(starts({ dataId: 'a copy', walEnd: listedAt })).toBe(false);
  });

  test('stops a primary that runs on older data, also after it has written past the listed position', () => {
    const older = polled(polled(alpha({}), { currentLsn: 0x1000n }), { currentLsn: 0x5000n });
    expect(actionsOf(older, 'stop_server')).toMatchObject([{ why: { cause: { cause: { code: 'data_older' } } } }]);
    expect(written(older)).toBeUndefined();
    expect(cannotLeadOn(older)).toMatchObject({ cause: { code: 'data_older' } });
  });
});
