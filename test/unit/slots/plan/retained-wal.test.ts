import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { ReplicationClient, ServerLook } from '../../../../src/domain/server.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPrimaryLook,
  aView,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

test.each<[string, bigint, boolean, readonly string[], boolean]>([
  ['a standby that cannot stream', 384n, false, ['no_stream'], true],
  ['the same, while it is little', 16n, false, ['no_stream'], false],
  ['a standby that restarts', 384n, false, [], false],
  ['a standby that stays away', 4_096n, false, [], true],
  ['a standby that catches up', 4_096n, true, [], false],
])('the WAL that a physical slot retains for %s', (_name, mebibytes, active, problems, isReported) => {
  const beta = aMember('beta');
  const members = new Map(someKeys().members).set('beta', aKey({ ...beta, extras: { ...beta.extras!, problems } }));
  const slots = [aPhysicalSlot({ name: 'beta', active, restartLsn: 0x5000n })];
  const view = after(aView('alpha'), [
    { kind: 'keys', keys: someKeys({ members }) },
    { kind: 'look', startedAtMs: nowMs, look: aPrimaryLook({ slots, currentLsn: 0x5000n + (mebibytes << 20n) }) },
  ]);
  expect(plan(view).problems.some(({ code }) => code === 'idle_slot_wal')).toBe(isReported);
});

describe('a logical slot', () => {
  const mib = (count: number): bigint => BigInt(count) << 20n;
  const aConsumer: ReplicationClient = {
    applicationName: 'debezium',
    clientAddress: null,
    state: 'streaming',
    syncState: 'async',
    sentLsn: null,
    replayLsn: null,
    slotName: 'orders',
    sinceWallMs: null,
  };
  interface Moment {
    /** In MiB, like the others. */
    readonly retained: number;
    readonly unconfirmed?: number;
    readonly isConnected?: boolean;
    readonly end?: number;
    readonly free?: number;
    readonly limit?: number;
    readonly look?: Partial<ServerLook>;
  }

  /** The problem after each of these polls, 10 s apart. */
  function problemsAt(moments: readonly Moment[]) {
    let view: View = aView('alpha');
    return moments.map(
      ({ retained, unconfirmed = retained, isConnected = false, end = 16 + retained, free, limit, look }) => {
        const restartLsn = mib(end - retained);
        const polled = aPrimaryLook({
          currentLsn: mib(end),
          slots: [aLogicalSlot({ restartLsn, confirmedFlushLsn: mib(end - unconfirmed), active: isConnected })],
          replication: isConnected ? [aConsumer] : [],
          settings: { ...aPrimaryLook().settings, maxSlotWalKeepBytes: limit === undefined ? null : mib(limit) },
          ...(free === undefined ? {} : { walFreeBytes: mib(free) }),
          ...look,
        });
        view = after(view, [{ kind: 'look', startedAtMs: view.nowMs + 10_000, look: polled }], 10_000);
        return plan(view).problems.find(({ code }) => code === 'slot_retains_wal');
      },
    );
  }
  const skipWindow = { from: mib(16), beyond: mib(520), slots: [], commits: 'none' } as const;

  test.each<[string, readonly Moment[], string | undefined]>([
    ['2.5 GB', [{ retained: 2_560 }], 'warning: the slot orders retains 2.5 GB of WAL'],
    [
      '1 GB on a large disk',
      [
        { retained: 0, free: 100_000 },
        { retained: 1_024, free: 99_000 },
      ],
      undefined,
    ],
    ['little on a full disk', [{ retained: 32, free: 16 }], undefined],
    [
      'much for its disk',
      [{ retained: 200, free: 300 }],
      'warning: the slot orders retains 200 MB of WAL; 300 MB of disk space is free',
    ],
    [
      'more and more',
      [
        { retained: 300, free: 310 },
        { retained: 310, free: 300 },
      ],
      'error: the slot orders retains 310 MB of WAL; 300 MB of disk space is free, and runs out in about 5 min',
    ],
    ['much for its disk, which the limit protects', [{ retained: 200, free: 300, limit: 400 }], undefined],
    [
      'most of the limit',
      [{ retained: 880, limit: 1_024 }],
      'warning: the slot orders retains 880 MB of WAL; max_slot_wal_keep_size invalidates it after 160 MB more',
    ],
    [
      'what a failover skipped',
      [
        { retained: 0, free: 1_100 },
        { retained: 520, free: 580, look: { skipWindow } },
      ],
      undefined,
    ],
  ])('that retains %s', (_name, moments, expected) => {
    const problem = problemsAt(moments).at(-1);
    expect(problem && `${problem.severity}: ${problem.what}`).toBe(expected);
  });

  const open = { pid: 77, xid: '900', database: 'shop', ageMs: 600_000 };
  const prepared = { gid: 'pay', database: 'shop', ageMs: 600_000 };
  test.each<[string, number, ServerLook['oldestTransaction'], RegExp]>([
    ['an open transaction', 1, open, /transaction of pid 77 in database shop .*pg_terminate_backend/],
    ['a prepared one', 1, prepared, /transaction prepared as 'pay' .*ROLLBACK PREPARED/],
    ['no transaction that has only just begun', 1, { ...open, ageMs: 6_000 }, /^the consumer has confirmed.*heartbeat/],
    ['the consumer, if it has confirmed little', 2_000, open, /^find out why its consumer does not confirm/],
  ])('has a hint that names %s', (_name, unconfirmed, oldestTransaction, expected) => {
    const [problem] = problemsAt([{ retained: 2_560, unconfirmed, isConnected: true, look: { oldestTransaction } }]);
    expect(textOf(problem!.fix)).toMatch(expected);
  });

  test('does not blame a transaction that began after the consumer had left', () => {
    const slot = { retained: 2_560, unconfirmed: 1 };
    const away = Array<Moment>(6).fill({ ...slot, look: { oldestTransaction: { ...open, ageMs: 35_000 } } });
    const problem = problemsAt([{ ...slot, isConnected: true }, ...away]).at(-1);
    expect(textOf(problem!.fix)).toMatch(/^start its consumer/);
  });

  const reported = (sizes: readonly number[]): string =>
    problemsAt(sizes.map((retained, at) => ({ retained, end: 4_000 * (at + 1) })))
      .map((problem) => (problem === undefined ? '.' : '!'))
      .join('');

  test('is reported without a pause while it stays near the threshold, and no longer once it has caught up', () => {
    expect(reported([2_000, 2_100, 2_000, 1_500, 2_100, 16])).toBe('.!!!!.');
  });

  test('is reported without further pauses if it keeps falling behind', () => {
    expect(reported([2_100, 16, 2_100, 16, 2_100, ...Array<number>(12).fill(16)])).toBe(`!.${'!'.repeat(14)}.`);
  });
});
