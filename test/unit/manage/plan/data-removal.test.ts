import { describe, expect, test } from 'vitest';
import { defaultConfig } from '../../../../src/domain/default-config.ts';
import type { DiskState } from '../../../../src/domain/disk.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { RemoteLine } from '../../../../src/domain/lead.ts';
import { sentenceOf } from '../../../../src/domain/reason.ts';
import type { ServerTrouble } from '../../../../src/domain/server.ts';
import { relationOnDisk } from '../../../../src/manage/plan/history-relation.ts';
import { leadProblems } from '../../../../src/manage/plan/problems.ts';
import { cannotReinitialize } from '../../../../src/manage/view/requests.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aTerm,
  down,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  vacantKeys,
} from '../../../support/lead.ts';
import { actionsOf, aFailure, after, failuresOf, kindsOf } from '../../../support/situations.ts';
import { aKey, nowMs } from '../../../support/turns.ts';

const postgresql = { ...defaultConfig.lead.postgresql, usePgRewind: true, removeDataOnRewindFailure: true };
const config = leadConfig({ postgresql });
const formerPrimary = (timeline = 1): Extract<DiskState, { kind: 'cluster' }> =>
  aDisk({ timeline, checkpointLsn: 0x5000n });
const failing = (view: View, action: string, trouble: ServerTrouble | null): View => ({
  ...view,
  failures: failuresOf([[action, aFailure({ trouble, count: 9, lastAtMs: nowMs - 100_000 })]]),
});

describe('data is removed only on evidence', () => {
  const history = aKey([{ timeline: 1, lsn: 0x4000n, reason: '', timestamp: null, newLeader: null }]);
  const keys = managedKeys({
    history,
    terms: aKey([aTerm({ term: 10, leader: 'beta' }), aTerm({ timeline: 2, from: 0x4000n })]),
  });
  const diverged = managed('beta', { config, keys, local: down(formerPrimary()) });

  test.each(['not_running', 'refused', 'timeout'] as const)('a rewind is retried when its source is %s', (trouble) => {
    expect(kindsOf(failing(diverged, 'rewind', trouble))).toContain('rewind');
  });

  test('a rewind that has failed for an unknown reason is retried', () => {
    const kinds = kindsOf(failing(diverged, 'rewind', null));
    expect([kinds.includes('rewind'), kinds.includes('remove_data')]).toEqual([true, false]);
  });

  const rewindProblems = (view: View, trouble: ServerTrouble) => {
    const failure = aFailure({ trouble, count: 9, sinceMs: nowMs - 100_000, lastAtMs: nowMs - 1_000 });
    const problems = leadProblems({ ...view, failures: failuresOf([['rewind', failure]]) });
    return problems.filter(({ code }) => code === 'rewind_failed');
  };

  test('a fresh copy is advised only if the rewind has failed because of the data', () => {
    expect(rewindProblems(diverged, 'refused')).toMatchObject([{ fix: 'fix the reported cause' }]);
    expect(textOf(rewindProblems(diverged, 'other')[0]?.fix ?? null)).toContain('slotkeeper reinit');
  });

  test('a failed rewind is no longer reported once the server runs', () => {
    expect(rewindProblems(managed('beta', { config, keys: vacantKeys() }), 'other')).toEqual([]);
  });

  test('data that pg_rewind rejects is replaced, if the leader can be copied', () => {
    expect(actionsOf(failing(diverged, 'rewind', 'other'), 'remove_data')).toMatchObject([
      { source: { member: 'alpha' } },
    ]);
  });

  test.each(['not_running', 'refused', 'timeout', 'other'] as const)(
    'a comparison that fails (%s) shows no divergence',
    (trouble) => {
      const view = managed('beta', { config, local: down(formerPrimary()) });
      expect(relationOnDisk(failing(view, 'compare_wal', trouble), formerPrimary()).kind).toBe('unknown');
    },
  );

  test.each(['clone', 'rewind'] as const)('an unfinished %s stays while nothing can replace it', (what) => {
    const local = down({ kind: 'unfinished', what });
    expect(kindsOf(managed('beta', { keys: vacantKeys(), local }))).not.toContain('remove_data');
    expect(kindsOf(managed('beta', { local }))).toContain('remove_data');
  });

  test('unreadable data is removed only for a reinit', () => {
    const problem = { code: 'data_directory_unreadable', severity: 'error', what: 'no pg_control', fix: null } as const;
    const view = after(managed('beta', { local: down(null) }), [{ kind: 'problem', present: true, problem }]);
    expect(kindsOf(view)).not.toContain('remove_data');
    const request = { kind: 'reinitialize', id: 1, force: false, fromLeader: false } as const;
    expect(actionsOf(after(view, [{ kind: 'request', request }]), 'remove_data')).toMatchObject([
      { source: { member: 'alpha' } },
    ]);
  });

  test('an interrupted rewind is removed only if its source can be copied', () => {
    const view = managed('beta', { local: down({ kind: 'unfinished', what: 'rewind' }) });
    expect(actionsOf(view, 'remove_data')).toMatchObject([{ source: { member: 'alpha' } }]);
  });

  test('the removal of a failed rewind gives the error as its reason', () => {
    const view = managed('beta', { local: down({ kind: 'unfinished', what: 'rewind' }) });
    const reasons = (of: View) => actionsOf(of, 'remove_data').map(({ why }) => sentenceOf(why));
    expect(reasons(view)).toEqual(['a rewind was interrupted']);
    expect(reasons(failing(view, 'rewind', 'refused'))).toEqual(['a rewind was interrupted; the last error was: no']);
  });

  test("a reinit is refused while the leader's server is down", () => {
    const members = new Map([...membersKey('beta'), ['alpha', memberKeyOf('alpha', { state: 'start failed' })]]);
    expect(cannotReinitialize(managed('beta', { keys: managedKeys({ members }) }))).not.toBeNull();
  });
});

describe('a former primary in a standby cluster without a leader', () => {
  const recovery = { restore_command: 'fetch %f %p' };
  const standbyCluster = {
    host: 'far.test',
    port: 5433,
    primarySlotName: null,
    followSlots: false,
    recovery,
    createReplicaMethods: [],
  };
  const line: RemoteLine = {
    timeline: 2,
    switches: [{ timeline: 1, lsn: 0x4000n, reason: '' }],
    isPrimary: true,
    beganHere: null,
  };
  const stopped = (disk: DiskState, read: RemoteLine | null): View =>
    managed('beta', {
      config: leadConfig({ postgresql, standbyCluster }),
      keys: vacantKeys({ terms: null }),
      local: down(disk),
      lead: { data: { remoteLine: read === null ? null : { line: read, atMs: nowMs } } },
    });

  test('is compared with the remote primary and rewound before it starts', () => {
    expect(kindsOf(stopped(formerPrimary(), null))).not.toContain('start_server');
    expect(actionsOf(stopped(formerPrimary(), line), 'rewind')).toMatchObject([{ restoreCommand: 'fetch %f %p' }]);
  });

  test('streams from the remote primary after its rewind, because it cannot open without that WAL', () => {
    const rewound = {
      ...aDisk({ state: 'in archive recovery', timeline: 2 }),
      isCopy: true,
      isStandby: true,
    };
    const [start] = actionsOf(stopped(rewound, line), 'start_server');
    expect(start?.plan.upstream).toMatchObject({ host: 'far.test', slot: null });
  });

  test('does not archive the WAL of an abandoned timeline', () => {
    expect(actionsOf(stopped(formerPrimary(3), line), 'rewind')).toMatchObject([{ hasStrayWal: true }]);
  });

  test('starts unchanged if the remote server is a standby or unreachable', () => {
    expect(kindsOf(stopped(formerPrimary(3), { ...line, isPrimary: false }))).toContain('start_server');
    expect(kindsOf(failing(stopped(formerPrimary(), null), 'read_line', 'timeout'))).toContain('start_server');
  });

  test('copies the remote primary once its data is gone', () => {
    expect(kindsOf(stopped({ kind: 'empty' }, null))).toContain('clone');
  });
});

test('a rewound standby that cannot finish its start follows the present leader', () => {
  const present = managed('beta').memory.lead.configured.plan!;
  const starting = (upstream: typeof present.upstream): View =>
    managed('beta', {
      local: { ...down({ kind: 'empty' }), disk: null, trouble: 'starting' },
      lead: {
        data: { rewound: { count: 1, atMs: nowMs - 20_000 } },
        configured: { plan: { ...present, upstream }, atMs: nowMs - 15_000 },
      },
    });
  expect(actionsOf(starting(null), 'follow')).toMatchObject([{ plan: { upstream: { member: 'alpha' } } }]);
  expect(kindsOf(starting(present.upstream))).not.toContain('follow');
});
