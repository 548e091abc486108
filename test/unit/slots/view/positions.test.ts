import { describe, expect, test } from 'vitest';
import { severalPrimaries } from '../../../../src/slots/plan/leader-key.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { statusChange, wantedStatus } from '../../../../src/slots/plan/status.ts';
import { beyondAtPromotion, closedBecause, furthestRead, passingOf } from '../../../../src/slots/view/positions.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed } from '../../../support/lead.ts';
import {
  actionsOf,
  after,
  aStatusWith,
  done,
  failed,
  holdOf,
  kindsOf,
  type Undated,
  withKeys,
  withSettings,
} from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aView,
  ceilingAtRest,
  nowMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;
type LookOver = Parameters<typeof aPrimaryLook>[0];

const look = (over: LookOver, atMs = nowMs + 10): Undated => ({
  kind: 'look',
  startedAtMs: atMs,
  look: aPrimaryLook(over),
});

describe('how far a leader says that its WAL will not get', () => {
  /** `alpha` after its WAL has grown by so much in each of three seconds. */
  const writing = (bytesPerSecond: bigint, over: LookOver = {}): View => {
    const steps = [0n, 1n, 2n, 3n].map((second) => look({ ...over, currentLsn: 0x5000n + second * bytesPerSecond }));
    return after(aView('alpha'), steps, 1_000);
  };
  const aheadOf = (view: View): bigint | null => {
    const status = wantedStatus(view);
    return status?.extras?.ceiling == null ? null : status.extras.ceiling - status.optime;
  };

  test('is enough for a burst while it writes little, and for a lease of 15 s at its pace when it writes much', () => {
    expect(aheadOf(writing(0n))).toBe(32n * mebibyte);
    expect(aheadOf(writing(20n * mebibyte))).toBe(300n * mebibyte);
  });

  test('is bounded: what is skipped has to be written', () => {
    expect(aheadOf(writing(1_000n * mebibyte))).toBe(512n * mebibyte);
  });

  test('is not said where nobody reads', () => {
    expect(aheadOf(writing(0n, { slots: [] }))).toBeNull();
  });

  test('is said anew at once when half of it is used up, and not before', () => {
    const at = (optime: bigint) => aStatusWith({ ceiling: optime + 32n * mebibyte }, { optime });
    expect(statusChange(aStatus(), at(0x5000n + 15n * mebibyte))).toBe('optime');
    expect(statusChange(aStatus(), at(0x5000n + 17n * mebibyte))).toBe('slots');
    // After a burst the next leader is not to skip more than it has to.
    expect(statusChange(aStatusWith({ ceiling: 0x5000n + 500n * mebibyte }), at(0x5000n))).toBe('details');
    expect(statusChange(aStatus(), aStatus())).toBe('none');
  });
});

describe('how far consumers of a leader may have read', () => {
  test('is what it says, or a position that it has published', () => {
    expect(furthestRead(aStatus())).toBe(ceilingAtRest);
    expect(furthestRead(aStatusWith({ ceiling: 0x5000n }, { slots: new Map([['orders', 0x6000n]]) }))).toBe(0x6000n);
  });

  test('is estimated of one that is too old to say, and nothing where there are no consumers', () => {
    expect(furthestRead(aStatusWith({ ceiling: null }))).toBe(ceilingAtRest);
    expect(furthestRead(aStatus({ extras: null }))).toBe(ceilingAtRest);
    expect(furthestRead(aStatusWith({ ceiling: null, logical: new Map() }))).toBeNull();
  });
});

describe('a promotion by slotkeeper', () => {
  const elected = (ceiling: bigint, over: Parameters<typeof aStandbyLook>[0] = {}): View => {
    const view = managed('beta', { look: aStandbyLook(over) });
    return { ...view, memory: { ...view.memory, lastStatus: aStatusWith({ ceiling }) } };
  };

  test('passes what consumers may have, and nothing after a switchover, whose last position is published', () => {
    expect(beyondAtPromotion(elected(ceilingAtRest))).toBe(ceilingAtRest);
    expect(beyondAtPromotion(elected(0x5000n, { receivedLsn: 0x5100n }))).toBeNull();
  });

  test('passes what a leader told that went on without Consul', () => {
    const view = elected(0x5000n, { receivedLsn: 0x5100n });
    const failsafe = { ...view.memory.lead.failsafe, ceiling: 0x9000n };
    const told = { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, failsafe } } };
    expect(beyondAtPromotion(told)).toBe(0x9000n);
  });

  test('passes the published ceiling if the one that the leader reported without Consul is lower', () => {
    const view = elected(0xa000n, { receivedLsn: 0x5100n });
    const failsafe = { ...view.memory.lead.failsafe, ceiling: 0x9000n };
    const reported = { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, failsafe } } };
    expect(beyondAtPromotion(reported)).toBe(0xa000n);
  });

  test('does not try what would keep it closed for minutes', () => {
    expect(beyondAtPromotion(elected(0x5000n + 5_000n * mebibyte))).toBeNull();
  });
});

describe('a promotion by somebody else', () => {
  /** `beta` right after it was promoted where its consumer had read up to 0/6000 and it had received up to 0/5000. */
  const promoted = (over: LookOver = {}): View => {
    const published = aStatus({ slots: new Map([['orders', 0x6000n]]) });
    const led = after(aView('beta'), [{ kind: 'keys', keys: someKeys({ index: 105, status: aKey(published) }) }]);
    const vacant = someKeys({ index: 110, leader: null, status: aKey(published) });
    const switches = [{ timeline: 1, lsn: 0x5000n, reason: '' }];
    return after(led, [
      { kind: 'keys', keys: { ...vacant, members: new Map([['beta', vacant.members.get('beta')!]]) } },
      look({ timeline: 2, currentLsn: 0x5200n, slots: [aLogicalSlot()], ...over }),
      { kind: 'timeline_history', timeline: 2, switches },
    ]);
  };
  const passed = (view: View): View =>
    after(view, [
      done({ kind: 'pass_positions', beyond: ceilingAtRest }, { before: 0x5300n, warnings: [] }),
      look({ timeline: 2, currentLsn: ceilingAtRest + 1n, slots: [aLogicalSlot()] }, view.nowMs + 500),
    ]);

  test('is followed by passing what consumers may have, before anybody is told of the new primary', () => {
    const view = promoted();
    expect(actionsOf(view, 'pass_positions')).toEqual([{ kind: 'pass_positions', beyond: ceilingAtRest }]);
    expect(kindsOf(view)).not.toContain('acquire_leader');
    expect(holdOf(view, 'leader key')).toContain('positions');
    expect(closedBecause(view)).toEqual({ code: 'positions_to_pass' });
    expect(closedBecause(passed(view))).toBeNull();
    expect(kindsOf(passed(view))).toContain('acquire_leader');
  });

  test('does not wait for the session of the dead primary to end', () => {
    const view = after(aView('beta'), [
      { kind: 'keys', keys: someKeys({ index: 105 }) },
      look({ timeline: 2, currentLsn: 0x5200n, slots: [aLogicalSlot()] }),
      { kind: 'timeline_history', timeline: 2, switches: [{ timeline: 1, lsn: 0x5000n, reason: '' }] },
    ]);
    expect(severalPrimaries(view)).toEqual({ code: 'several_primaries', members: ['alpha', 'beta'] });
    expect(kindsOf(view)).toContain('pass_positions');
  });

  test('keeps the leader from writing status until the positions are passed', () => {
    const alpha = (closedToWriters: boolean): View =>
      withSettings('alpha', { closedToWriters }, { consul: withKeys('alpha', { status: null }).consul });
    expect(kindsOf(alpha(false))).toContain('publish_status');
    expect(kindsOf(alpha(true))).not.toContain('publish_status');
    expect(holdOf(alpha(true), 'status')).toContain('positions');
  });

  test('leaves on record what its consumer has read in vain, and what it has skipped', () => {
    const entry = wantedSlotHistory(passed(promoted()))?.at(-1);
    expect(entry?.undone).toEqual([{ slot: 'orders', from: 0x5000n, to: 0x6000n }]);
    expect(entry?.gaps).toMatchObject([
      { slot: 'orders', from: 0x5000n, to: 0x5300n, why: expect.stringMatching(/ahead of the new primary/) as string },
    ]);
  });

  test('leaves nothing on record where the standby had received all that its consumer had read', () => {
    const view = promoted();
    const switches = [{ timeline: 1, lsn: 0x6000n, reason: '' }];
    const whole = passed(after(view, [{ kind: 'timeline_history', timeline: 2, switches }]));
    expect(wantedSlotHistory(whole)?.at(-1)).toMatchObject({ gaps: [] });
    expect(wantedSlotHistory(whole)?.at(-1)?.undone).toBeUndefined();
  });

  test('goes on where it may not be done, and says so', () => {
    const privileges = { ...aPrimaryLook().privileges, switchWal: false };
    const view = promoted({ privileges });
    expect(passingOf(view).kind).toBe('impossible');
    expect(closedBecause(view)).toBeNull();
    expect(wantedSlotHistory(view)?.at(-1)?.gaps).toMatchObject([{ slot: 'orders', from: 0x5000n, to: 0x6000n }]);
    const action = { kind: 'pass_positions', beyond: ceilingAtRest } as const;
    expect(passingOf(after(promoted(), [failed(action), failed(action), failed(action)])).kind).toBe('impossible');
  });

  test('is none where the same server leads again', () => {
    const keys = someKeys({ leader: aKey('alpha', { modifyIndex: 90, session: sessionOf('alpha') }) });
    expect(passingOf(after(aView('alpha'), [{ kind: 'keys', keys }, look({})])).kind).toBe('none');
  });
});

test('a consumer that comes with a position which the server does not have is noticed, and passed', () => {
  const slots = [aLogicalSlot({ confirmedFlushLsn: 0x9000n })];
  const once = after(aView('alpha'), [look({ slots })]);
  // The end of the WAL is read before the slots: one look proves nothing.
  expect(passingOf(once).kind).toBe('none');
  const twice = after(once, [look({ slots }, nowMs + 300)]);
  expect(passingOf(twice)).toEqual({ kind: 'due', beyond: 0x9000n });
  expect(passingOf(after(once, [look({ slots, currentLsn: 0x9100n }, nowMs + 300)])).kind).toBe('none');
});
