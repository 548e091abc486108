import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { SyncState } from '../../../../src/domain/lead.ts';
import type { ReplicationClient, ServerLook } from '../../../../src/domain/server.ts';
import { tagsFrom } from '../../../../src/domain/tags.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import { synchronousNames } from '../../../../src/manage/plan/sync-mode.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  withConfig,
  withLead,
} from '../../../support/lead.ts';
import { actionsOf, after, done, failed, kindsOf, later } from '../../../support/situations.ts';
import { newPromise } from '../../../support/sync-writes.ts';
import { aKey, aPrimaryLook, nowMs } from '../../../support/turns.ts';

const on = leadConfig({ synchronousMode: true });
const usual = aPrimaryLook().replication[0]!;

interface Situation {
  readonly sync?: SyncState | null;
  readonly rows?: readonly Partial<ReplicationClient>[];
  /** Where the WAL was when PostgreSQL was first seen to wait for the standby. */
  readonly since?: readonly (readonly [string, bigint])[];
  /** `synchronous_standby_names`, as slotkeeper wrote it. */
  readonly names?: string;
  /** The same as PostgreSQL goes by it, where somebody has changed it. */
  readonly inForce?: string;
  readonly config?: typeof on;
}

function alpha({
  sync = { leader: 'alpha', standbys: [] },
  rows = [{}],
  since = [],
  names = '',
  inForce = names,
  config = on,
}: Situation): View {
  const replication = rows.map((row): ReplicationClient => {
    const client = { ...usual, ...row };
    return {
      ...client,
      syncState: row.syncState ?? (inForce.includes(`"${client.applicationName}"`) ? 'sync' : 'async'),
    };
  });
  const view = managed('alpha', {
    keys: managedKeys({ sync: sync === null ? null : aKey(sync), members: membersKey('alpha', 'beta', 'gamma') }),
    config,
    look: { replication, settings: { ...aPrimaryLook().settings, synchronousStandbyNames: inForce } },
    lead: {
      synchronous: new Map([...(sync?.standbys ?? []).map((name) => [name, 0n] as const), ...since]),
      configured: { atMs: nowMs - 60_000, isSeen: true },
    },
  });
  return withLead(view, {
    configured: { plan: { ...withConfig(wantedServerPlan, view), synchronousStandbyNames: names } },
  });
}
const problemCodes = (view: View): readonly string[] => plan(view).problems.map(({ code }) => code);
const published = (view: View): readonly string[] | undefined => newPromise(view)?.standbys;
const beta: SyncState = { leader: 'alpha', standbys: ['beta'] };

describe('a standby becomes synchronous', () => {
  test('first PostgreSQL waits for it', () => {
    expect(withConfig(synchronousNames, alpha({}))).toBe('1 ("beta")');
    expect(kindsOf(alpha({}))).toContain('configure_server');
    expect(published(alpha({}))).toBeUndefined();
  });

  test('then it has to have what was acknowledged before; then it comes into the key', () => {
    const waiting = (from: bigint): View => alpha({ names: '1 ("beta")', since: [['beta', from]] });
    expect(published(waiting(0x5000n))).toBeUndefined();
    expect(published(waiting(0n))).toEqual(['beta']);
  });

  test('it must catch up again after a setting without it, even if no look has shown that setting', () => {
    const ready = alpha({ names: '1 ("beta")', since: [['beta', 0n]] });
    const without = { ...withConfig(wantedServerPlan, ready), synchronousStandbyNames: '' };
    const action = { kind: 'configure_server', plan: without } as const;
    const olderLook = { kind: 'look', startedAtMs: nowMs, look: ready.local.look! } as const;
    for (const outcome of [done(action, new Map()), failed(action)]) {
      const changed = after(ready, [{ kind: 'started', action }, outcome]);
      expect(published(changed)).toBeUndefined();
      expect(published(after(changed, [olderLook]))).toBeUndefined();
    }
  });

  test('not one that is tagged nosync, does not stream, or is not known', () => {
    expect(withConfig(synchronousNames, alpha({ rows: [{ state: 'catchup' }] }))).toBe('');
    expect(withConfig(synchronousNames, alpha({ rows: [{ applicationName: 'tool' }] }))).toBe('');
  });

  test('never more than are asked for; whoever is one stays one', () => {
    const rows = [{ applicationName: 'gamma', replayLsn: 0x5000n }, { replayLsn: 0x4000n }];
    expect(withConfig(synchronousNames, alpha({ rows }))).toBe('1 ("gamma")');
    expect(withConfig(synchronousNames, alpha({ rows, sync: beta }))).toBe('1 ("beta")');
    const two = leadConfig({ synchronousMode: true, synchronousNodeCount: 2 });
    expect(withConfig(synchronousNames, alpha({ rows, config: two }))).toBe('2 ("beta","gamma")');
  });
});

describe('a write of the key whose answer is lost', () => {
  const ready = alpha({ names: '1 ("beta")', since: [['beta', 0n]] });
  const [action] = actionsOf(ready, 'publish_sync');
  const gone = { ...ready.local.look!, replication: [{ ...usual, applicationName: 'gamma' }] };
  const lost = (view = ready): View =>
    after(view, [
      { kind: 'started', action: action! },
      failed(action!),
      { kind: 'look', startedAtMs: nowMs, look: gone },
    ]);

  test('may have come about: PostgreSQL waits for whom it would list, also when that one goes', () => {
    expect(withConfig(synchronousNames, lost())).toBe('2 ("beta","gamma")');
    const off = { ...lost(), config: leadConfig({}) };
    expect(withConfig(synchronousNames, off)).toBe('1 ("beta")');
    expect(published(later(off, 7_000))).toEqual([]);
  });

  test('is settled by another one over the same version, which says what the key was read to say', () => {
    expect(actionsOf(later(lost(), 7_000), 'publish_sync')).toMatchObject([
      { sync: { standbys: [] }, index: 60, settles: true },
    ]);
    const { keys } = lost().consul;
    const newer = { ...keys!, sync: { ...keys!.sync!, modifyIndex: 900 } };
    const settled = { ...after(lost(), [{ kind: 'keys', keys: newer }]), config: on };
    expect(settled.memory.lead.syncAttempted).toBeNull();
    expect(withConfig(synchronousNames, settled)).toBe('1 ("gamma")');
    expect(published(later(settled, 7_000))).toBeUndefined();
  });
});

describe('sync_priority', () => {
  const both = [{}, { applicationName: 'gamma' }];
  const withTags = (view: View, name: string, raw: Readonly<Record<string, unknown>>): View => {
    const keys = view.consul.keys!;
    const members = new Map(keys.members).set(name, memberKeyOf(name, { tags: tagsFrom(raw) }));
    return { ...view, consul: { ...view.consul, keys: { ...keys, members } } };
  };

  test('the higher one becomes synchronous, also in the place of another, which stays until it has everything', () => {
    expect(withConfig(synchronousNames, alpha({ rows: both }))).toBe('1 ("beta")');
    expect(withConfig(synchronousNames, withTags(alpha({ rows: both }), 'gamma', { sync_priority: 2 }))).toBe(
      '1 ("gamma")',
    );
    const replaced = withTags(alpha({ sync: beta, rows: both, names: '1 ("beta")' }), 'gamma', { sync_priority: 2 });
    expect(withConfig(synchronousNames, replaced)).toBe('2 ("beta","gamma")');
    expect(published(replaced)).toBeUndefined();
    const ready = alpha({ sync: beta, rows: both, names: '2 ("beta","gamma")', since: [['gamma', 0n]] });
    expect(published(withTags(ready, 'gamma', { sync_priority: 2 }))).toEqual(['gamma']);
  });

  test('0 is never synchronous', () => {
    expect(withConfig(synchronousNames, withTags(alpha({}), 'beta', { sync_priority: 0 }))).toBe('');
  });

  test('whoever can not be elected comes last all the same', () => {
    const tagged = withTags(alpha({ rows: both }), 'gamma', { sync_priority: 9, nofailover: true });
    expect(withConfig(synchronousNames, tagged)).toBe('1 ("beta")');
  });
});

describe('a standby is synchronous no longer', () => {
  test('first it goes out of the key, then PostgreSQL stops to wait for it', () => {
    const gone = { sync: beta, rows: [], names: '1 ("beta")' };
    expect(published(alpha(gone))).toEqual([]);
    expect(withConfig(synchronousNames, alpha(gone))).toBe('1 ("beta")');
    expect(withConfig(synchronousNames, alpha({ ...gone, sync: { leader: 'alpha', standbys: [] } }))).toBe('');
  });

  test('when it falls too far behind another one, which has to be synchronous before it goes', () => {
    const config = leadConfig({ synchronousMode: true, maximumLagOnSyncnodeBytes: 0x100 });
    const gamma = { applicationName: 'gamma', replayLsn: 0x5000n };
    const behind = { sync: beta, rows: [{ replayLsn: 0x4e00n }, gamma], names: '2 ("beta","gamma")', config };
    expect(withConfig(synchronousNames, alpha(behind))).toBe('2 ("beta","gamma")');
    expect(published(alpha({ ...behind, since: [['gamma', 0x5001n]] }))).toBeUndefined();
    expect(published(alpha({ ...behind, since: [['gamma', 0n]] }))).toEqual(['gamma']);
    const replaced: SyncState = { leader: 'alpha', standbys: ['gamma'] };
    expect(withConfig(synchronousNames, alpha({ ...behind, sync: replaced }))).toBe('1 ("gamma")');
    expect(published(alpha({ ...behind, rows: [{ replayLsn: 0x4f00n }, gamma] }))).toBeUndefined();
    // Whoever does not stream any more keeps commits waiting: it is not kept.
    expect(published(alpha({ ...behind, rows: [gamma], since: [['gamma', 0x5001n]] }))).toEqual([]);
  });

  test('when it falls too far behind the leader, and there is no other', () => {
    const config = leadConfig({ synchronousMode: true, maximumLagOnSyncnodeBytes: 0x100 });
    const end = aPrimaryLook().currentLsn ?? 0n;
    const rows = (lag: bigint) => [{ replayLsn: end - lag }];
    expect(published(alpha({ sync: beta, rows: rows(0x100n), names: '1 ("beta")', config }))).toBeUndefined();
    expect(published(alpha({ sync: beta, rows: rows(0x101n), names: '1 ("beta")', config }))).toEqual([]);
  });

  test('in strict mode a standby that lags too far or is catching up is no spare', () => {
    const config = leadConfig({ synchronousMode: true, synchronousModeStrict: true, maximumLagOnSyncnodeBytes: 0x100 });
    const lacksSpare = (gamma: object, over = {}): boolean => {
      const rows = [{ replayLsn: 0x5000n }, { applicationName: 'gamma', replayLsn: 0x5000n, ...gamma }];
      const { member } = plan(alpha({ sync: beta, rows, names: '1 ("beta")', config, ...over }));
      return member.extras?.hasNoSpareStandby === true;
    };
    expect(lacksSpare({})).toBe(false);
    expect(lacksSpare({ replayLsn: 0x4e00n })).toBe(true);
    expect(lacksSpare({ state: 'catchup' })).toBe(true);
    expect(lacksSpare({ state: 'catchup' }, { config: leadConfig({ synchronousMode: true }) })).toBe(false);
  });

  test('in strict mode commits then wait for a name that nobody can have', () => {
    const strict = leadConfig({ synchronousMode: true, synchronousModeStrict: true });
    // Not `*`, by which any WAL receiver confirms.
    expect(withConfig(synchronousNames, alpha({ rows: [], config: strict }))).toBe(
      '__patroni_strict_sync_replica_placeholder__',
    );
  });

  test('in strict mode the last one stays in the key, for which commits wait: it may lead when it is back', () => {
    const config = leadConfig({ synchronousMode: true, synchronousModeStrict: true });
    const gone = { sync: beta, rows: [], names: '1 ("beta")', config } as const;
    expect(published(alpha(gone))).toBeUndefined();
    expect(withConfig(synchronousNames, alpha(gone))).toBe('1 ("beta")');
    expect(published(alpha({ ...gone, inForce: '', since: [['beta', 0x5000n]] }))).toEqual([]);
    const gamma = { applicationName: 'gamma' };
    const both = { ...gone, rows: [gamma], names: '2 ("beta","gamma")' };
    expect(published(alpha({ ...both, since: [['gamma', 0x5000n]] }))).toBeUndefined();
    expect(published(alpha({ ...both, since: [['gamma', 0n]] }))).toEqual(['gamma']);
  });

  test('a server that does not answer, or is started again, goes on to wait for whoever is in the key', () => {
    const view = alpha({ sync: beta });
    expect(withConfig(synchronousNames, { ...view, local: { ...view.local, look: null } })).toBe('1 ("beta")');
  });

  test('also when the mode is switched off: first the key', () => {
    const off = leadConfig({});
    const view = alpha({ sync: beta, config: off });
    expect(actionsOf(view, 'publish_sync')).toMatchObject([{ sync: { leader: null, standbys: [] } }]);
    expect(withConfig(synchronousNames, view)).toBe('1 ("beta")');
    expect(withConfig(synchronousNames, alpha({ sync: null, config: off }))).toBeNull();
  });
});

describe('what PostgreSQL goes by counts, not what was written for it', () => {
  const told = { sync: beta, names: '1 ("beta")' } as const;
  const since = [['beta', 0n]] as const;

  test.each([
    ['nobody', ''],
    ['anybody', '*'],
    ['any of several', 'ANY 1 ("beta","gamma")'],
    ['the first of several', '1 ("beta","gamma")'],
  ])('by ALTER SYSTEM commits wait for %s: no standby is listed, and the setting is put right', (_, inForce) => {
    const rows = [{ syncState: 'sync' }];
    expect(published(alpha({ ...told, rows, inForce }))).toEqual([]);
    expect(
      published(alpha({ ...told, rows, inForce, since, sync: { leader: 'alpha', standbys: [] } })),
    ).toBeUndefined();
    expect(kindsOf(alpha({ ...told, rows, inForce }))).toContain('configure_server');
    expect(kindsOf(alpha(told))).not.toContain('configure_server');
  });

  test('a standby is not listed where another server under its name may confirm for it', () => {
    expect(published(alpha({ ...told, rows: [{ syncState: 'potential' }, { applicationName: 'BETA' }] }))).toEqual([]);
  });

  test('what has no effect is not written in a loop, and is a problem', () => {
    const view = alpha({ ...told, inForce: '' });
    const triedAgo = (ms: number): View => withLead(view, { configured: { atMs: nowMs - ms, isSeen: false } });
    const overruled = triedAgo(5_000);
    expect(kindsOf(overruled)).not.toContain('configure_server');
    expect(problemCodes(overruled)).toContain('synchronous_standby_names');
    expect(problemCodes(view)).not.toContain('synchronous_standby_names');
    expect(kindsOf(triedAgo(10_000))).toContain('configure_server');
  });

  test('a standby has everything from the position of the look after the one that first shows it', () => {
    const alone: SyncState = { leader: 'alpha', standbys: [] };
    const view = alpha({ ...told, sync: alone });
    const { look } = view.local;
    const seen = (over: Partial<ServerLook>, from: View): View =>
      after(from, [{ kind: 'look', startedAtMs: from.nowMs, look: { ...look!, ...over } }]);
    const since = ({ memory: { lead } }: View) => lead.synchronous?.get('beta');
    // While the checkpointer is busy, commits may not wait yet.
    const busy = seen({ checkpointerListens: false }, view);
    expect(since(busy)).toBeUndefined();
    const first = seen({}, busy);
    expect(since(first)).toBeNull();
    const second = seen({ currentLsn: 0x6000n }, first);
    expect(since(second)).toBe(0x6000n);
    const behind = seen({ currentLsn: 0x7000n }, second);
    expect(since(behind)).toBe(0x6000n);
    const there = seen({ replication: look!.replication.map((row) => ({ ...row, replayLsn: 0x6000n })) }, behind);
    expect(since(there)).toBe(0n);
    // As long as commits wait for it, it lacks nothing that is acknowledged.
    expect(since(seen({ replication: [] }, there))).toBe(0n);
    expect(since(seen({ settings: { ...look!.settings, synchronousStandbyNames: '' } }, there))).toBeUndefined();
  });
});

test('a leader that finds the key in the name of another one begins alone', () => {
  expect(published(alpha({ sync: { leader: 'beta', standbys: ['alpha'] } }))).toEqual([]);
});

describe('another server that streams under the name of a standby, a copy of its machine say', () => {
  /** The next look: when the stream under the name `beta` began, and since when beta says that it receives one. */
  const seen = (from: View, sinceWallMs: number, receivesSinceMs: number | null): View => {
    const { keys } = from.consul;
    const { look } = from.local;
    const { extras } = memberKeyOf('beta').value!;
    const member = memberKeyOf('beta', { extras: { ...extras!, receivesSinceMs } });
    const consul = { ...from.consul, keys: { ...keys!, members: new Map(keys!.members).set('beta', member) } };
    const replication = look!.replication.map((row) => ({ ...row, sinceWallMs }));
    return after({ ...from, consul }, [{ kind: 'look', startedAtMs: from.nowMs, look: { ...look!, replication } }]);
  };
  const listed = seen(alpha({ sync: beta, names: '1 ("beta")' }), 1_000, 900);

  test('confirms nothing for it: the standby goes out of the key, and a problem says who is there', () => {
    expect(published(listed)).toBeUndefined();
    const gone = seen(listed, 2_000, 0);
    expect(published(gone)).toEqual([]);
    expect(withConfig(synchronousNames, { ...gone, consul: alpha({}).consul })).toBe('');
    expect(problemCodes(gone)).not.toContain('foreign_standby');
    // The word of an agent that has stopped stays in Consul for as long as its session may live.
    expect(problemCodes(seen(later(gone, 30_000), 2_000, 0))).not.toContain('foreign_standby');
    expect(problemCodes(seen(later(gone, 35_000), 2_000, 0))).toContain('foreign_standby');
    // While Consul is silent the member can't say that it is the one.
    const { consul, ...rest } = later(gone, 5_000);
    const silent = { ...rest, consul: { ...consul, contact: { kind: 'broken', sinceMs: nowMs, why: 'cut' } as const } };
    expect(problemCodes(seen(silent, 2_000, 0))).not.toContain('foreign_standby');
    // Also where the stream was taken for its own at first.
    expect(published(seen(listed, 1_000, 0))).toEqual([]);
    // A machine that is gone can't take back what it said last.
    expect(published(seen(listed, 2_000, 900))).toEqual([]);
  });

  test('is told from the standby that has connected again, which says so', () => {
    const again = seen(seen(listed, 2_000, 900), 2_000, 1_900);
    expect(withConfig(synchronousNames, again)).toBe('1 ("beta")');
    const settled = seen(seen(seen(again, 2_000, 1_900), 2_000, 1_900), 2_000, 1_900);
    expect(settled.memory.lead.synchronous?.get('beta')).not.toBeUndefined();
    expect(problemCodes(settled)).not.toContain('foreign_standby');
    // Two changes in a row may have been seen as one: what a living member goes on to say counts in the end.
    expect(withConfig(synchronousNames, seen(later(seen(listed, 2_000, 900), 30_000), 2_000, 900))).toBe('1 ("beta")');
  });

  test('is not taken for one while the agent of that standby is gone, and for a while after it is back', () => {
    const reconnected = seen(listed, 2_000, 0);
    const gone = seen(later(reconnected, 30_000), 2_000, null);
    const longGone = seen(later(gone, 600_000), 2_000, null);
    const back = seen(later(longGone, 5_000), 2_000, 0);
    for (const view of [gone, longGone, back]) expect(problemCodes(view)).not.toContain('foreign_standby');
    // Nobody has said whose it is, so no commit counts on it.
    expect(published(seen(reconnected, 2_000, null))).toEqual([]);
    expect(problemCodes(seen(later(back, 35_000), 2_000, 0))).toContain('foreign_standby');
  });

  test('is not known where one end does not say when it began', () => {
    expect(published(seen(alpha({ sync: beta, names: '1 ("beta")' }), 2_000, null))).toBeUndefined();
  });
});
