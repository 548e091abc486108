import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { LeaseRecord } from '../../../../src/domain/lease.ts';
import { ownBid } from '../../../../src/manage/plan/race.ts';
import { unfencedLeader } from '../../../../src/manage/view/unfenced.ts';
import { withFormerRole } from '../../../../src/manage/view/vacancy.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aRequest,
  aTerm,
  bidding,
  down,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
  withBidRead,
  withLead,
} from '../../../support/lead.ts';
import { failuresOf, holdOf, kindsOf, later } from '../../../support/situations.ts';
import { aKey, aMember, aStatus, nowMs, systemIdentifier } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const paused = leadConfig({}, { pause: true });
const record = { leader: 'alpha', dataTerm: term };
const lease = aKey<LeaseRecord>({ state: 'basic', over: 1, unfenced: record }, { modifyIndex: 100 });
const unfenced = { ...record, index: 100, isObsolete: false };
const vacant = { sinceMs: nowMs - 3_600_000, after: term, openSinceMs: nowMs - 3_600_000 };

function beta(keys: Partial<ClusterKeys> = {}, { lead, look, ...rest }: Pieces = {}): View {
  const pieces = { look: { receiver: null, ...look }, lead: joined({ vacant }, lead), ...rest };
  return managed('beta', { keys: vacantKeys(keys), ...pieces });
}

/** The former leader, whose server is down. */
function alpha(keys: Partial<ClusterKeys> = {}, { lead, ...rest }: Pieces = {}): View {
  const writtenUnder = { member: 'alpha', systemIdentifier, term };
  const data = { recordedTerm: null, writtenUnder, savedConfig: { text: null } };
  return managed('alpha', {
    keys: vacantKeys({ members: membersKey('alpha', 'beta'), ...keys }),
    local: down(aDisk({ state: 'in production' }, { term: writtenUnder })),
    lead: joined({ vacant, mayWriteSinceMs: null, guard: null, downSinceMs: nowMs, data }, lead),
    ...rest,
  });
}

const acquires = (view: View): boolean => kindsOf(view).includes('acquire_leader');
const fixOf = (view: View): unknown =>
  textOf(plan(view).problems.find(({ code }) => code === 'no_leader')?.fix ?? null);

describe('L10: a paused leader', () => {
  const leader = (keys: Partial<ClusterKeys>, lead: Pieces['lead'] = {}): View =>
    later(managed('alpha', { keys: managedKeys(keys), config: paused, lead }), 1);

  test('fences, and does not acknowledge the pause, until it has read its record', () => {
    expect(leader({}).memory.lead.guard).not.toBeNull();
    expect(plan(leader({})).member.pause).toBe(false);
    expect(leader({ lease }).memory.lead.guard).toBeNull();
    expect(plan(leader({ lease })).member.pause).toBe(true);
  });

  test('does not rely on a record that its own unanswered write may remove', () => {
    const own = {
      kind: 'changing',
      term,
      over: 100,
      sinceMs: nowMs,
      former: null,
      offers: [],
      mayBeBasic: false,
    } as const;
    const memory = { ...leader({}).memory.lead.lease, own };
    expect(leader({ lease }, { lease: memory }).memory.lead.guard).not.toBeNull();
  });

  test('does not fence again when Consul loses the record, and writes it again', () => {
    const view = leader({}, { guard: null, hasStoppedFencing: true });
    expect(view.memory.lead.guard).toBeNull();
    expect(kindsOf(view)).toContain('publish_lease');
  });
});

describe('L10: a leader that has stopped fencing', () => {
  const waiting = (keys: Partial<ClusterKeys> = {}, over: Pieces = {}): View =>
    beta({ lease, ...keys }, { ...over, lead: { unfenced } });

  test('is awaited without a time limit, and the problem names the command', () => {
    expect(holdOf(waiting(), 'leader key')).toMatch(/alpha may still accept writes: it stopped fencing/);
    expect(fixOf(withBidRead(waiting()))).toMatch(
      /no primary is running, also on alpha, then run `slotkeeper failover \w+ --candidate beta --primary-stopped`\. Risk: [^`]+$/,
    );
  });

  test('is not reported as about to be replaced', () => {
    const keys = vacantKeys({ lease, members: new Map([['beta', bidding('beta')]]) });
    expect(outlookOf(keys)).toMatchObject({ successor: null, reason: { code: 'former_unfenced' } });
  });

  test('is replaced after its bid', () => {
    const members = new Map([...membersKey('beta'), ['alpha', bidding('alpha', { unfit: 'x' })]]);
    expect(acquires(waiting({ members }))).toBe(true);
  });

  test('is replaced by a failover that was requested after the resume, or forced', () => {
    const failover = aRequest({ leader: null });
    const config = aKey(leadConfig({}), { modifyIndex: failover.modifyIndex + 1 });
    expect(acquires(waiting({ failover }))).toBe(true);
    expect(acquires(waiting({ failover: aRequest({ force: true }) }))).toBe(false);
    expect(acquires(waiting({ failover, config }))).toBe(false);
    expect(fixOf(withBidRead(waiting({ failover, config })))).toContain('--primary-stopped');
    expect(acquires(waiting({ failover: aRequest({ leader: null, force: true }), config }))).toBe(true);
  });

  test('no longer counts once another member has led', () => {
    const terms = aKey([aTerm(), aTerm({ term: 120, leader: 'gamma' })]);
    expect(acquires(waiting({ terms }))).toBe(true);
  });

  test.each([
    ['Patroni', null],
    ['an older agent', { ...aMember('alpha').extras!, leaseConsent: 0 }],
  ])('no longer counts once %s has led under its name', (_who, extras) => {
    const members = new Map([...membersKey('beta'), ['alpha', memberKeyOf('alpha', { extras })]]);
    const { unfenced: seen } = later(managed('beta', { keys: managedKeys({ lease, members }) }), 1).memory.lead;
    expect(unfencedLeader(later(beta({ lease }, { lead: { unfenced: seen } }), 1))).toBeNull();
    expect(unfencedLeader(later(beta({ lease }), 1))).toEqual(unfenced);
  });

  test('gets no bid from a copy of its data', () => {
    const withNote = (note: object): View => {
      const writtenUnder = { member: 'alpha', systemIdentifier, term, ...note };
      const config = leadConfig({ primaryStartTimeout: 0 });
      return alpha({ lease }, { config, lead: { unfenced, data: { writtenUnder } } });
    };
    expect(ownBid(withNote({}))).not.toBeNull();
    expect(ownBid(withNote({ isCopied: true }))).toBeNull();
  });

  test('gets no bid from other data under its name, unless an operator decides', () => {
    const replaced = (keys: Partial<ClusterKeys>): View =>
      alpha({ lease, ...keys }, { local: down({ kind: 'empty' }), lead: { unfenced, data: { writtenUnder: null } } });
    expect(ownBid(replaced({}))).toBeNull();
    expect(ownBid(replaced({ failover: aRequest({ leader: null }) }))).not.toBeNull();
    expect(ownBid(replaced({ initialize: aKey(systemIdentifier, { modifyIndex: 101 }) }))).not.toBeNull();
  });
});

describe('L8: a former leader whose server is down', () => {
  const failures = (count: number): Partial<View> => {
    const failure = { count, sinceMs: nowMs, lastAtMs: nowMs, message: 'no', sqlstate: null, trouble: null };
    return { failures: failuresOf([['start_server', failure]]) };
  };
  const recovering = (idleSinceMs: number | null): Pieces => {
    const probe = { processes: 'server', accepts: false, identity: null } as const;
    const health = { probe, lockedOutSinceMs: null, fault: null, idleSinceMs, checkedAtMs: nowMs };
    return { local: { ...down(null), trouble: 'starting', health }, lead: { downSinceMs: nowMs - 3_600_000 } };
  };

  test.each<[string, () => View]>([
    ['it is about to start', () => alpha()],
    ['the cluster is paused', () => alpha({}, { config: paused, lead: { downSinceMs: nowMs - 3_600_000 } })],
    ['its recovery makes progress', () => alpha({}, recovering(null))],
    ['one start has failed', () => alpha({}, { view: failures(1) })],
  ])('makes no bid while %s', (_what, view) => expect(ownBid(view())).toBeNull());

  test.each<[string, () => View]>([
    ['three starts have failed', () => alpha({}, { view: failures(3) })],
    ['its recovery is stuck', () => alpha({}, recovering(nowMs - 15_000))],
    ['its data is gone', () => alpha({}, { local: down({ kind: 'empty' }) })],
    ['it has given up', () => alpha({}, { lead: { gaveUp: { term, why: { code: 'start_timeout' } } } })],
    ['primary_start_timeout is 0', () => alpha({}, { config: leadConfig({ primaryStartTimeout: 0 }) })],
    ['an operator asks for a failover', () => alpha({ failover: aRequest({ leader: null }) })],
    [
      'a synchronous standby has every commit',
      () =>
        alpha(
          { sync: aKey({ leader: 'alpha', standbys: ['beta'] }) },
          { config: leadConfig({ synchronousMode: true }) },
        ),
    ],
  ])('bids if %s', (_what, view) => expect(ownBid(view())?.unfitCode).toMatch(/^(server_down|no_data)$/));

  test('is named as the reason by the members that wait', () => {
    const extras = { ...aMember('alpha').extras!, candidacy: { unfit: 'x', unfitCode: 'server_down' } as const };
    const view = beta({
      members: new Map([...membersKey('beta'), ['alpha', memberKeyOf('alpha', { extras, state: 'starting' })]]),
    });
    expect(holdOf(view, 'leader key')).toMatch(/waiting for the server of alpha to start/);
    expect(fixOf(withBidRead(view))).toContain('--candidate beta');
  });
});

test('a member with more data that has not read of the resume yet is not overtaken', () => {
  const gamma = bidding('gamma', { position: 0x6000n, unfit: 'paused', unfitCode: 'paused' });
  const members = new Map([...membersKey('beta'), ['gamma', gamma]]);
  const view = beta({ members }, { lead: { vacant: { openSinceMs: nowMs - 5_000 } } });
  expect(holdOf(view, 'leader key')).toBe('it ranks behind gamma');
});

test('a standby without a stream waits for the server of a killed Patroni until 10 s after its last answer', () => {
  const view = withLead(beta({ status: aKey(aStatus({ extras: null })) }, { look: { receiver: null } }), {
    lastLeader: null,
  });
  const answered = (agoMs: number): View =>
    withLead(view, { vacant: { ...view.memory.lead.vacant!, formerPrimaryAtMs: view.nowMs - agoMs } });
  expect(holdOf(answered(9_000), 'leader key')).toMatch(/still answers as a primary/);
  expect(acquires(answered(10_000))).toBe(true);
  expect(acquires(withFormerRole(answered(0), false))).toBe(true);
});

test('a restarted agent does not replace a killed Patroni whose server sends WAL', () => {
  const { receiver } = managed('beta').local.look!;
  const restarted = (status: ClusterKeys['status']): View =>
    withLead(beta({ status }, { look: { receiver } }), { lastLeader: null });
  expect(holdOf(restarted(aKey(aStatus({ extras: null }))), 'leader key')).toMatch(/whose Patroni is gone/);
  expect(acquires(restarted(aKey(aStatus())))).toBe(true);
});
