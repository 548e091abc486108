import { describe, expect, test } from 'vitest';
import { refreshedIfNoNews } from '../../../../src/agent/view/confirmed.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed } from '../../../support/lead.ts';
import { later, type Undated } from '../../../support/situations.ts';
import { aLogicalSlot, nowMs, nowWallMs } from '../../../support/turns.ts';

/** What is left of an observation that only confirms what is known, `afterMs` later; null = it is news. */
function seen(view: View, learnt: Undated, afterMs = 100, wallMs = afterMs): View | null {
  return refreshedIfNoNews(view, { ...learnt, atMs: nowMs + afterMs, wallMs: nowWallMs + wallMs });
}

const leader = managed('alpha');
const lookWith = (over: Partial<ServerLook>): Undated => ({
  kind: 'look',
  startedAtMs: nowMs,
  look: { ...leader.local.look!, ...over },
});

describe('what only confirms what is known', () => {
  test('makes times newer, and nothing else', () => {
    const { nowMs: before, nowWallMs: wallBefore, ...rest } = leader;
    expect(seen(leader, { kind: 'tick' })).toEqual({ ...rest, nowMs: before + 100, nowWallMs: wallBefore + 100 });
    expect(seen(leader, lookWith({}))?.local.look).toBe(leader.local.look);
  });

  test('a renewed session puts off the end of the lease, for the lifeline too', () => {
    const { session } = leader;
    if (session.kind !== 'held') throw new Error('the fixture has no session');
    const renewed = seen(leader, {
      kind: 'session',
      session: { ...session, renewedAtMs: session.renewedAtMs + 2_000 },
    });
    const before = later(leader, 0).memory.lead.guard?.deadlineMs ?? NaN;
    expect(renewed?.memory.lead.guard?.deadlineMs).toBe(before + 2_000);
  });

  test.each<[string, Undated, number?, number?]>([
    ['the end of the lease', { kind: 'tick' }, 60_000],
    ['a clock that went ahead', { kind: 'tick' }, 100, 20_000],
    ['a session that is gone', { kind: 'session', session: { kind: 'none', why: 'x' } }],
    ['a new slot', lookWith({ slots: [...leader.local.look!.slots, aLogicalSlot({ name: 'new' })] })],
    ['a stream that ended', lookWith({ replication: [] })],
    ['much WAL', lookWith({ currentLsn: leader.local.look!.currentLsn! + 0x40_0000n })],
    ['a server that does not answer', { kind: 'server_trouble', trouble: 'timeout', why: 'x', copyInterrupted: false }],
  ])('%s is news', (_what, learnt, afterMs, wallMs) => {
    expect(seen(leader, learnt, afterMs, wallMs)).toBeNull();
  });

  test('how far a consumer is counts as soon as it may be published', () => {
    const slots = [aLogicalSlot({ confirmedFlushLsn: 0x3100n })];
    const before = { ...leader, local: { ...leader.local, look: { ...leader.local.look!, slots: [aLogicalSlot()] } } };
    const moved = lookWith({ slots });
    expect(seen(before, moved)).toBeNull();
    const spent = { ...before, memory: { ...before.memory, statusBudget: { tokens: 0, atMs: nowMs } } };
    expect(seen(spent, moved)).not.toBeNull();
    expect(seen(spent, moved, 1_000)).toBeNull();
  });
});
