import { describe, expect, test } from 'vitest';
import type { ClusterKeys, KeyStamp, Member } from '../../../../src/domain/cluster.ts';
import type { StandbyClusterConfig } from '../../../../src/domain/config.ts';
import { type LeaseRecord, noLease, type Unfenced } from '../../../../src/domain/lease.ts';
import {
  hasStoppedFencingAfter,
  isUnfencedCurrent,
  unfencedAfter,
  unfencedLeader,
  wantedUnfenced,
  wasPrimarySince,
} from '../../../../src/manage/view/unfenced.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aTerm,
  leadConfig,
  type LeadPieces,
  managed,
  managedKeys,
  memberKeyOf,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { aKey, aMember, nowMs, sessionOf, systemIdentifier } from '../../../support/turns.ts';

const pause = leadConfig({}, { pause: true });
const record: Unfenced = { leader: 'alpha', dataTerm: term };
const index = 100;
const known = { ...record, index, isObsolete: false };

const stored = (unfenced: Unfenced = record, stamp: Partial<KeyStamp> = {}): Partial<ClusterKeys> => ({
  lease: aKey<LeaseRecord>({ state: 'basic', over: 1, unfenced }, { modifyIndex: index, ...stamp }),
});
const alpha = (keys: Partial<ClusterKeys> = {}, lead: LeadPieces = {}, config = pause): View =>
  managed('alpha', { keys: managedKeys(keys), lead, config });

test('a server was the primary since a term if its own data, and not a copy, names that term or a later one', () => {
  const writtenUnder = { member: 'alpha', systemIdentifier, term };
  const noted = alpha({}, { data: { recordedTerm: null, writtenUnder } });
  const copied = alpha({}, { data: { recordedTerm: null, writtenUnder: { ...writtenUnder, isCopied: true } } });
  for (const view of [alpha(), noted])
    expect([term - 1, term, term + 1].map((since) => wasPrimarySince(view, since))).toEqual([true, true, false]);
  expect(wasPrimarySince(copied, term)).toBe(false);
});

describe('L10.5: the record of a paused leader', () => {
  const mayNotWrite = { mayWriteSinceMs: null };

  test('is wanted only in a pause, also while the server is down', () => {
    expect(wantedUnfenced(alpha())).toEqual(record);
    expect(wantedUnfenced(alpha({}, mayNotWrite))).toEqual(record);
    expect(wantedUnfenced(alpha({}, {}, leadConfig({})))).toBeNull();
  });

  test('is wanted in a standby cluster only while the server may accept writes', () => {
    const standbyCluster: StandbyClusterConfig = {
      host: 'far.test',
      port: 5432,
      primarySlotName: null,
      followSlots: false,
      recovery: {},
      createReplicaMethods: [],
    };
    const config = leadConfig({ standbyCluster }, { pause: true });
    expect(wantedUnfenced(alpha({}, {}, config))).toEqual(record);
    expect(wantedUnfenced(alpha({}, mayNotWrite, config))).toBeNull();
  });

  test.each<[string, Partial<ClusterKeys>, Unfenced | null]>([
    ['none is wanted or stored', {}, null],
    ['it is stored', stored(), record],
    ['it names a later term of the data', stored({ ...record, dataTerm: term + 1 }), record],
  ])('needs no write if %s', (_what, keys, wanted) => expect(isUnfencedCurrent(alpha(keys), wanted)).toBe(true));

  test.each<[string, Partial<ClusterKeys>, Unfenced | null]>([
    ['is missing', {}, record],
    ['is no longer wanted', stored(), null],
    ['names another member', stored({ ...record, leader: 'beta' }), record],
    ['names an earlier term of the data', stored({ ...record, dataTerm: term - 1 }), record],
    ['was written back after a restore', stored(record, { origin: 90 }), record],
  ])('needs a write if it %s', (_what, keys, wanted) => expect(isUnfencedCurrent(alpha(keys), wanted)).toBe(false));

  test('ends fencing only in a pause, and only for the member that it names', () => {
    expect(hasStoppedFencingAfter(alpha(stored()))).toBe(true);
    expect(hasStoppedFencingAfter(alpha(stored(), { hasStoppedFencing: true }, leadConfig({})))).toBe(false);
    expect(hasStoppedFencingAfter(alpha(stored({ ...record, leader: 'beta' })))).toBe(false);
  });

  test('ends fencing despite an unanswered write only if that write cannot replace it', () => {
    const writingOver = (over: number): View => {
      const times = { sinceMs: nowMs, former: null, offers: [], mayBeBasic: false };
      return alpha(stored(), { lease: { ...noLease, own: { kind: 'changing', term, over, ...times } } });
    };
    expect(hasStoppedFencingAfter(writingOver(index - 1))).toBe(true);
    expect(hasStoppedFencingAfter(writingOver(index))).toBe(false);
  });

  test('outlasts its loss only for a server that kept running', () => {
    expect(hasStoppedFencingAfter(alpha({}, { hasStoppedFencing: true }))).toBe(true);
    expect(hasStoppedFencingAfter(alpha({}, { hasStoppedFencing: true, ...mayNotWrite }))).toBe(false);
  });
});

describe('L10.10: what another member remembers of that record', () => {
  const obsolete = { ...known, isObsolete: true };
  const beta = (keys: Partial<ClusterKeys>, lead: LeadPieces = { unfenced: known }): View =>
    managed('beta', { keys: vacantKeys(keys), lead });
  const afterRestore = (view: View): View => ({
    ...view,
    memory: { ...view.memory, restored: { atMs: nowMs, lock: null, versions: new Map() } },
  });
  const ledBy = (member: Partial<Member>): Partial<ClusterKeys> => ({
    leader: managedKeys().leader,
    members: new Map([['alpha', memberKeyOf('alpha', member)]]),
  });
  const agent = { extras: { ...aMember('alpha').extras!, witness: { session: sessionOf('alpha'), term: 0 } } };
  const patroni = { extras: null };
  const released = { lease: aKey<LeaseRecord>({ state: 'released' }) };

  test('is the stored record, with its version', () => {
    expect(unfencedAfter(beta(stored(), {}))).toEqual(known);
    expect(unfencedAfter(beta({ ...stored(), ...ledBy(agent) }, {}))).toEqual(known);
  });

  test('is not replaced by an older record that a restore has brought back', () => {
    const other = { leader: 'gamma', dataTerm: 20 };
    const at = (modifyIndex: number): View => beta(stored(other, { modifyIndex }));
    expect(unfencedAfter(afterRestore(at(index - 1)))).toEqual(known);
    expect(unfencedAfter(afterRestore(at(index + 1)))).toMatchObject(other);
  });

  test('is replaced by a record with a lower version in a Consul that has lost its data', () => {
    expect(unfencedAfter(beta(stored(record, { modifyIndex: 5 })))).toEqual({ ...known, index: 5 });
  });

  test('becomes obsolete when a Patroni leads, also after a restore', () => {
    const view = beta({ ...stored(), ...ledBy(patroni) });
    expect(unfencedAfter(view)).toEqual(obsolete);
    expect(unfencedAfter(afterRestore(view))).toEqual(obsolete);
  });

  test('does not become obsolete by a leader from the snapshot beside a record that was written back', () => {
    const writtenBack = stored(record, { modifyIndex: 300, origin: index });
    expect(unfencedAfter(beta({ ...writtenBack, ...ledBy(patroni) }))).toEqual(known);
  });

  test('stays obsolete without a leader, until the record is written again', () => {
    expect(unfencedAfter(beta(stored(), { unfenced: obsolete }))).toEqual(obsolete);
    const rewritten = beta(stored(record, { modifyIndex: index + 1 }), { unfenced: obsolete });
    expect(unfencedAfter(rewritten)).toEqual({ ...known, index: index + 1 });
  });

  test.each<[string, () => View]>([
    ['is deleted', () => beta({})],
    ['is unreadable', () => beta({ lease: aKey<LeaseRecord>(null) })],
    ['is deleted under a paused leader', () => beta(ledBy({ pause: true }))],
    [
      'is restored to a release',
      () => {
        const seen = { kind: 'uncertain', leader: null, longest: { fromMs: nowMs, forMs: 27_000 } } as const;
        return beta(released, { unfenced: known, lease: { ...noLease, seen } });
      },
    ],
  ])('survives if the lease key %s', (_what, view) => expect(unfencedAfter(view())).toEqual(known));

  test('ends with a release, or with a leader that is not paused', () => {
    expect(unfencedAfter(beta(released))).toBeNull();
    expect(unfencedAfter(beta(ledBy({ pause: false })))).toBeNull();
  });

  describe.each<[string, (leader: string, inTerm: number) => View]>([
    ['listed', (leader, inTerm) => beta({ terms: aKey([aTerm(), aTerm({ leader, term: inTerm })]) })],
    ['seen', (name, inTerm) => beta({}, { unfenced: known, lastLeader: { name, term: inTerm, isPatroni: false } })],
  ])('after a term that was %s', (_how, after) => {
    test('no longer counts only if another member has led after the record was written', () => {
      expect(unfencedLeader(after('gamma', index + 1))).toBeNull();
      expect(unfencedLeader(after('gamma', index))).toEqual(known);
      expect(unfencedLeader(after('alpha', index + 1))).toEqual(known);
    });
  });

  test('counts for an agent that has seen no leader', () => {
    expect(unfencedLeader(beta({ terms: null }, { unfenced: known, lastLeader: null }))).toEqual(known);
  });
});
