import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import type { CheckpointFound } from '../../../../src/domain/lead.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { ownBid } from '../../../../src/manage/plan/race.ts';
import { receivesNoWalBecause, unprovenWalBecause } from '../../../../src/manage/view/receives-no-wal.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aRequest,
  aTerm,
  down,
  managed,
  managedKeys,
  memberKeyOf,
  term,
  vacantKeys,
  withLead,
} from '../../../support/lead.ts';
import { actionsOf, after, done, holdOf, kindsOf } from '../../../support/situations.ts';
import { aKey, aStatus, nowMs, systemIdentifier } from '../../../support/turns.ts';

type Disk = ReturnType<typeof aDisk>;

/** `beta`, whose server does not run, beside `alpha`, which leads in term 30 on timeline 1. */
function stopped(disk: Disk, found: CheckpointFound | null = null, keys = managedKeys()): View {
  const compared = found === null ? null : { found, term, startedAtWallMs: null };
  return managed('beta', { keys, local: down(disk), lead: { data: { compared } } });
}

const wrote = (n: number) => ({ member: 'beta', systemIdentifier, term: n });
/** Somebody took its signal file away, started it, and stopped it again. */
const ranAlone = aDisk({ state: 'shut down', checkpointLsn: 0x9000n });

test('L7: for a leader on an older timeline nothing is taken away before it has answered: its key may be a restored one', () => {
  const newer = aDisk({ timeline: 2 }, { isStandby: true, switches: [{ timeline: 1, lsn: 0x4000n }] });
  const view = stopped(newer);
  expect(kindsOf(view)).toContain('compare_wal');
  for (const kind of ['rewind', 'remove_data', 'start_server']) expect(kindsOf(view)).not.toContain(kind);
  expect(holdOf(view, 'server')).toContain('newer timeline than the leader alpha');
  expect(kindsOf(stopped(newer, 'missing'))).toContain('rewind');
});

describe('L7: data that may hold WAL of no term', () => {
  test.each<[string, Disk]>([
    ['of a standby that ran without its signal file', ranAlone],
    ['where that file is back', { ...ranAlone, isStandby: true }],
    ['of one that crashed meanwhile', aDisk({ state: 'in production' })],
    ['written under a term that is not listed', aDisk({}, { term: wrote(29) })],
    ['written under a newer one than any in the list', aDisk({}, { term: wrote(50) })],
  ])('%s is compared with the WAL of the leader, which decides', (_title, disk) => {
    expect(actionsOf(stopped(disk), 'compare_wal')).toMatchObject([{ source: { member: 'alpha' } }]);
    expect(kindsOf(stopped(disk))).not.toContain('start_server');
    expect(holdOf(stopped(disk), 'server')).toMatch(/comparing its WAL with that of alpha$/);
    expect(kindsOf(stopped(disk, 'held'))).toContain('start_server');
    expect(kindsOf(stopped(disk, 'missing'))).toContain('remove_data');
    expect(kindsOf(stopped(disk, 'gone'))).toContain('remove_data');
  });

  test.each<[string, Disk]>([
    ['of a standby', aDisk({ state: 'shut down in recovery' }, { isStandby: true })],
    ['of a copy that has not been started yet', aDisk({ state: 'in production' }, { isStandby: true, isCopy: true })],
  ])('%s is followed with at once', (_title, disk) => {
    // A copy gets slots before its first start.
    expect(kindsOf(stopped(disk))).toContain(disk.isCopy ? 'bring_slots' : 'start_server');
    expect(kindsOf(stopped(disk))).not.toContain('compare_wal');
  });

  test('without a leader it waits for one, unless its own term is the newest: then the list was lost', () => {
    expect(holdOf(stopped(ranAlone, null, vacantKeys()), 'server')).toMatch(
      /^there is no leader, and its server accepted/,
    );
    // During an election nobody is asked to name this member.
    const codes = (unledForMs: number) => {
      const vacant = {
        sinceMs: nowMs - unledForMs,
        after: term,
        pausedUntilMs: null,
        openSinceMs: null,
        isKeyDelayed: false,
      };
      return problemsOf(withLead(stopped(ranAlone, null, vacantKeys()), { vacant })).map(({ code }) => code);
    };
    expect(codes(9_000)).not.toContain('unproven_data');
    expect(codes(30_000)).toContain('unproven_data');
    const failover = aRequest({ leader: null, candidate: 'beta' });
    expect(kindsOf(stopped(ranAlone, null, vacantKeys({ failover })))).toContain('start_server');
    expect(kindsOf(stopped(aDisk({}, { term: wrote(29) }), null, vacantKeys()))).not.toContain('start_server');
    expect(kindsOf(stopped(aDisk({ timeline: 2 }, { term: wrote(50) }), null, vacantKeys()))).toContain('start_server');
    // A term of a lost Consul is higher, too, but another member has led on its timeline since.
    expect(kindsOf(stopped(aDisk({}, { term: wrote(50) }), null, vacantKeys()))).not.toContain('start_server');
  });

  test('without a leader, a former leader waits if it has written on a later timeline than that of its term', () => {
    const keys = vacantKeys({ terms: aKey([aTerm({ leader: 'beta' })]) });
    const onTimeline = (timeline: number): View => stopped(aDisk({ timeline }, { term: wrote(term) }), null, keys);
    expect(kindsOf(onTimeline(1))).toContain('start_server');
    expect(kindsOf(onTimeline(2))).not.toContain('start_server');
    expect(holdOf(onTimeline(2), 'server')).toMatch(/^there is no leader, and its server accepted/);
  });
});

describe('a standby that runs', () => {
  const startedAtWallMs = managed('beta').local.look!.startedAtWallMs;
  const running = (lead: Parameters<typeof managed>[1] & object = {}): View => managed('beta', lead);

  test('is compared once for each run of its server and each leader', () => {
    const [compare] = actionsOf(running({ lead: { data: { compared: null } } }), 'compare_wal');
    const held = after(running({ lead: { data: { compared: null } } }), [done(compare!, 'held')]);
    expect(held.memory.lead.data.compared).toEqual({ found: 'held', term, startedAtWallMs });
    expect(kindsOf(held)).not.toContain('compare_wal');
    const again = running({
      lead: { data: { compared: { found: 'held', term, startedAtWallMs: startedAtWallMs - 1 } } },
    });
    expect(kindsOf(again)).toContain('compare_wal');
    expect(kindsOf(running({ lead: { data: { compared: { found: 'held', term: 20, startedAtWallMs } } } }))).toContain(
      'compare_wal',
    );
  });

  test('with other WAL than the leader is stopped, to be copied anew, and is never elected', () => {
    const compared = { found: 'missing', term, startedAtWallMs } as const;
    expect(actionsOf(running({ lead: { data: { compared } } }), 'stop_server')).toMatchObject([
      { why: { code: 'stray_wal', leader: 'alpha' } },
    ]);
    const vacant = { sinceMs: nowMs, after: term };
    const view = managed('beta', {
      keys: vacantKeys(),
      look: { receiver: null },
      lead: { data: { compared }, vacant },
    });
    expect(ownBid(view)?.unfit).toBe('it holds WAL that the last leader never wrote');
  });

  describe('whose WAL could not be compared, when a position is published after the end of its stream', () => {
    const polled = (view: View, look: Partial<ServerLook>, afterMs = 100): View =>
      after(
        view,
        [{ kind: 'look', startedAtMs: view.nowMs + afterMs, look: { ...running().local.look!, ...look } }],
        afterMs,
      );
    const published = (view: View, optime: bigint): View => ({
      ...view,
      memory: { ...view.memory, lastStatus: aStatus({ optime }) },
    });
    const at = (replayedLsn: bigint, receivedLsn = replayedLsn) => ({ replayedLsn, receivedLsn });
    const fromGamma = { ...running().local.look!.receiver!, senderHost: 'gamma.test' };
    const verdictAfter = (...looks: Partial<ServerLook>[]) => {
      const compared = { found: 'gone', term, startedAtWallMs } as const;
      const start = published(running({ look: at(0x5000n), lead: { data: { compared } } }), 0x4000n);
      const ended = { ...looks.at(-1), receiver: null };
      const cut = published(
        polled(
          looks.reduce((view, look) => polled(view, look), start),
          ended,
        ),
        0x5100n,
      );
      const view = polled(cut, ended, 5_000);
      return [unprovenWalBecause(view)?.code ?? null, receivesNoWalBecause(view)?.code ?? null];
    };

    test('may lead if it has replayed streamed WAL, and is healthy if it lacks nothing', () => {
      expect(verdictAfter(at(0x5000n), at(0x5100n))).toEqual([null, null]);
      expect(verdictAfter(at(0x5000n), at(0x5080n))).toEqual([null, 'starved']);
    });

    test.each<[string, Partial<ServerLook>[]]>([
      ['has received WAL that it could not replay', [at(0x5000n), at(0x5000n, 0x5100n)]],
      [
        'has replayed the stream of another member',
        [0x5000n, 0x5100n].map((lsn) => ({ ...at(lsn), receiver: fromGamma })),
      ],
      ['was still replaying its own files at the first look', [{ ...at(0x5000n), replaysOwnWal: true }, at(0x5100n)]],
      ['has replayed only its own files', [{ ...at(0x5000n), receiver: null }, at(0x5100n)]],
      [
        'was restarted since it replayed',
        [at(0x5000n), at(0x5080n), { ...at(0x5100n), startedAtWallMs: startedAtWallMs + 1 }],
      ],
    ])('may not lead if it %s', (_title, looks) => {
      expect(verdictAfter(...looks)).toEqual(['starved', 'starved']);
    });
  });

  test('that received nothing while the leader went on neither leads nor is healthy', () => {
    const starving = (compared: 'held' | null, optime: bigint, agoMs = 5_000): View => {
      const view = managed('beta', {
        keys: vacantKeys({ members: new Map([['beta', memberKeyOf('beta')]]), terms: aKey([aTerm()]) }),
        look: { receiver: null },
        lead: {
          vacant: { sinceMs: nowMs, after: term },
          streamless: { sinceMs: nowMs - agoMs },
          starving: { sinceMs: nowMs - agoMs, at: 0x5000n, from: 0x4f00n },
          data: { compared: compared === null ? null : { found: compared, term, startedAtWallMs } },
        },
      });
      return { ...view, memory: { ...view.memory, lastStatus: aStatus({ optime }) } };
    };
    const why = { code: 'starved' };
    expect(receivesNoWalBecause(starving(null, 0x4f80n))).toEqual(why);
    expect(ownBid(starving(null, 0x4f80n))?.unfit).toBe('it receives no WAL, although the leader is writing');
    // Nothing was written, or it had all of it when the stream ended.
    expect(receivesNoWalBecause(starving(null, 0x4f00n))).toBeNull();
    expect(receivesNoWalBecause(starving('held', 0x5000n))).toBeNull();
    expect(receivesNoWalBecause(starving(null, 0x4f80n, 4_999))).toBeNull();
    // What it lacks is for maximum_lag_on_failover to judge where its WAL is known.
    expect(receivesNoWalBecause(starving('held', 0x5100n))).toEqual(why);
    expect(ownBid(starving('held', 0x5100n))?.unfit).toBeNull();
    // The leader was this member itself, and what it published last is read late.
    const own = starving(null, 0x5000n);
    const lastLeader = { name: 'beta', term: own.memory.lastStatus?.extras?.term ?? 0, isPatroni: false };
    const led = { ...own, memory: { ...own.memory, lead: { ...own.memory.lead, lastLeader } } };
    expect(receivesNoWalBecause(led)).toBeNull();
    // Beside a leader it is told: the server runs, and looks well. To change over to another one takes some seconds.
    const codes = (agoMs: number): readonly string[] => {
      const view = starving(null, 0x4f80n, agoMs);
      const led = { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, vacant: null } } };
      return problemsOf(led).map(({ code }) => code);
    };
    expect(codes(15_000)).toContain('no_stream');
    expect(codes(14_999)).not.toContain('no_stream');
  });
});
