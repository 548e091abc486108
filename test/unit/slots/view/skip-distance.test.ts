// How far a standby must skip when it is promoted, and how far a server must that is already a primary.

import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../src/domain/action.ts';
import type { ClusterKeys, Status } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import {
  beyondAtPromotion,
  closedBecause,
  dueAtPromotion,
  extensionAtPromotion,
  furthestRead,
  mostPassedBytes,
  type Passing,
  passingOf,
  wantedCeiling,
} from '../../../../src/slots/view/positions.ts';
import type { Memory, View } from '../../../../src/turn/view.ts';
import { aRequest } from '../../../support/lead.ts';
import { aConfig, aStatusWith, failuresOf, withKeys } from '../../../support/situations.ts';
import {
  aKey,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aView,
  ceilingAtRest,
  nowMs,
  nowWallMs,
  sessionOf,
} from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;
/** Where the WAL of the usual standby ends. */
const end = 0x5000n;

interface Situation {
  readonly status?: Status | null;
  readonly keys?: Partial<ClusterKeys>;
  /** Null = the server has never answered. */
  readonly look?: ServerLook | null;
  readonly history?: View['local']['history'];
  readonly memory?: Partial<Memory>;
  readonly view?: Partial<View>;
}

function beta({ status = aStatus(), keys, look = aStandbyLook(), history = null, memory, view }: Situation = {}): View {
  const usual = withKeys('beta', { status: status === null ? null : aKey(status), ...keys });
  return {
    ...usual,
    local: { ...usual.local, look, history },
    memory: { ...usual.memory, lastStatus: status, ...memory },
    ...view,
  };
}

function requesting(lsn: bigint, timeline = 1): Partial<ClusterKeys> {
  return { slotRequests: aKey({ recreate: new Map(), beyond: { timeline, lsn } }) };
}

const withoutSlots = aStatusWith({ ceiling: null, logical: new Map() });

describe("a leader's ceiling", () => {
  test('is not published by the leader of a standby cluster', () => {
    expect(wantedCeiling(aView('beta'), aStandbyLook(), end)).toBeNull();
  });

  test('allows for a lease of 10 s while there is no session, whatever ttl says', () => {
    const { memory } = aView('alpha');
    const positions = { ...memory.positions, pace: { lsn: end, atMs: nowMs, bytesPerSecond: 10 * 2 ** 20 } };
    const view = aView('alpha', {
      config: aConfig({ ttl: 120 }),
      session: { kind: 'none', why: '' },
      memory: { ...memory, positions },
    });
    expect(wantedCeiling(view, aPrimaryLook(), end)).toBe(end + 100n * mebibyte);
  });

  test('is not estimated for a Patroni without slots', () => {
    expect(furthestRead(aStatus({ extras: null, slots: new Map() }))).toBeNull();
  });
});

describe('a standby that is promoted', () => {
  test.for<[string, Situation, bigint | null]>([
    ['skips nothing if its WAL ends exactly at the final position', { status: aStatusWith({ ceiling: end }) }, null],
    ['skips nothing if there were no consumers', { status: withoutSlots }, null],
    ['skips nothing in a cluster that has never had a status', { status: null }, null],
    ['skips up to 2 GiB', { status: aStatusWith({ ceiling: end + mostPassedBytes }) }, end + mostPassedBytes],
    ['ignores a position beyond that', { status: aStatusWith({ ceiling: end + mostPassedBytes + 1n }) }, null],
    [
      'adds the margin to its own WAL if that is of a later timeline, even below the ceiling',
      { look: aStandbyLook({ timeline: 2, receivedLsn: 20n * mebibyte }) },
      52n * mebibyte,
    ],
    ['must pass the ceiling while its own position is unknown', { look: null }, ceilingAtRest],
    ['skips as far as the operator has requested', { keys: requesting(100n * mebibyte) }, 100n * mebibyte],
    ['ignores a request for another timeline', { keys: requesting(100n * mebibyte, 2) }, ceilingAtRest],
  ])('%s', ([, situation, beyond]) => {
    expect(dueAtPromotion(beta(situation))).toBe(beyond);
    expect(beyondAtPromotion(beta(situation))).toBe(beyond);
  });

  test('takes a request for 0/0 as no request', () => {
    expect(extensionAtPromotion(beta({ status: withoutSlots, keys: requesting(0n) }))).toBeUndefined();
  });

  test('passes a failsafe ceiling although it knows no status', () => {
    const { lead } = aView('beta').memory;
    const failsafe = { ...lead.failsafe, ceiling: 0x9000n };
    const view = beta({ status: null, memory: { lead: { ...lead, failsafe } } });
    expect(dueAtPromotion(view)).toBe(0x9000n);
    expect(extensionAtPromotion(view)).toBeUndefined();
  });

  test('cannot extend its skip without a poll, or without consumers', () => {
    expect(extensionAtPromotion(beta({ look: null }))).toBeUndefined();
    expect(extensionAtPromotion(beta({ status: withoutSlots }))).toBeUndefined();
  });

  test('omits a skip for which the disk has no room', () => {
    expect(beyondAtPromotion(beta({ look: aStandbyLook({ walFreeBytes: 0n }) }))).toBeNull();
  });
});

describe('a standby that does not know what the last leader published', () => {
  const ledBy = (leader: string) => aKey([{ term: 30, leader, timeline: 1, from: null }]);
  const lost: Situation = { status: null, keys: { terms: ledBy('alpha'), leader: null } };
  const manual: Partial<ClusterKeys> = {
    status: null,
    terms: ledBy('beta'),
    leader: aKey('beta', { modifyIndex: 30, session: sessionOf('beta') }),
    failover: aRequest({ leader: null }),
  };

  test.for<[string, Situation, bigint | null]>([
    ['skips the largest margin if the key status is lost', lost, end + 512n * mebibyte],
    ['does so after a manual failover in an empty Consul', { status: null, keys: manual }, end + 512n * mebibyte],
    ['uses the last status instead if it remembers one', { keys: manual }, ceilingAtRest],
    ['skips nothing if it has no logical slots', { ...lost, look: aStandbyLook({ slots: [] }) }, null],
    ['has no target while its server does not answer', { ...lost, look: null }, null],
  ])('%s', ([, situation, due]) => {
    expect(dueAtPromotion(beta(situation))).toBe(due);
  });
});

describe('a server that is already a primary', () => {
  const promoted = (currentLsn: bigint | null, over: Partial<ServerLook> = {}): ServerLook =>
    aPrimaryLook({ timeline: 2, currentLsn, ...over });
  const none: Passing = { kind: 'none' };
  const due = (beyond: bigint): Passing => ({ kind: 'due', beyond });
  const far = end + mostPassedBytes;
  const ofPatroni = aStatus({ extras: null });
  const before = { timeline: 1, verdicts: [], published: new Map<string, bigint>(), reached: end };
  const seen = { promotion: { timeline: 2, atWallMs: nowWallMs, before } };
  const failing = (count: number) => ({ failures: failuresOf([['pass_positions', { count }]]) });
  const branchedAt = (lsn: bigint, timeline: number) => ({ timeline, switches: [{ timeline: 1, lsn, reason: '' }] });
  const privileges = { ...aPrimaryLook().privileges, switchWal: false };

  test.for<[string, Situation, Passing]>([
    ['skips while it is below the ceiling', { look: promoted(ceilingAtRest - 1n) }, due(ceilingAtRest)],
    ['is done exactly at the ceiling', { look: promoted(ceilingAtRest) }, none],
    ['waits while the end of its WAL is unknown', { look: promoted(null) }, none],
    ['skips nothing if there were no consumers', { status: withoutSlots }, none],
    ['skips up to 2 GiB', { status: aStatusWith({ ceiling: far }) }, due(far)],
    [
      'reports a position beyond that',
      { status: aStatusWith({ ceiling: far + 1n }) },
      { kind: 'impossible', beyond: far + 1n, why: { code: 'positions_out_of_reach', bytes: mostPassedBytes + 1n } },
    ],
    ['skips further if the operator has requested it', { keys: requesting(2n * far) }, due(2n * far)],
    ['is done exactly at the requested position', { keys: requesting(far), look: promoted(far) }, none],
    [
      'reports a request that it may not carry out',
      { keys: requesting(far), look: promoted(end, { privileges }) },
      { kind: 'impossible', beyond: ceilingAtRest, why: { code: 'no_privilege_to_pass' } },
    ],
    ['tries a third time', { view: failing(2) }, due(ceilingAtRest)],
    [
      "passes a Patroni's positions after a promotion that it has seen",
      { status: ofPatroni, memory: seen },
      due(ceilingAtRest),
    ],
    ["otherwise takes a Patroni's status for its own", { status: ofPatroni }, none],
    [
      'adds the margin to a branch point beyond the ceiling',
      { look: promoted(70n * mebibyte), history: branchedAt(70n * mebibyte, 2) },
      due(102n * mebibyte),
    ],
    [
      'ignores the history of another timeline',
      { look: promoted(70n * mebibyte, { timeline: 3 }), history: branchedAt(70n * mebibyte, 2) },
      none,
    ],
  ])('%s', ([, situation, passing]) => {
    expect(passingOf(beta({ look: promoted(end), ...situation }))).toEqual(passing);
  });
});

test.for<Action>([
  { kind: 'promote', session: sessionOf('alpha'), term: 30, newestTimeline: 1, beyond: null },
  { kind: 'pass_positions', beyond: null },
])('a primary is closed to clients while $kind is running', (action) => {
  const running = new Map([['server' as const, { action, sinceMs: nowMs }]]);
  expect(closedBecause(aView('alpha', { running }))).toEqual({ code: 'positions_to_pass' });
});
