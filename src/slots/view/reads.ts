// The evidence that a copy decodes is that PostgreSQL has recently read it without an error (S2.26).
//
// An advance reads all WAL from the copy's restart position, and the snapshot there, even if it moves nothing. So the copy of a
// moving slot proves itself, and an idle one is advanced to where it is. A copy that PostgreSQL synchronizes cannot be advanced.
// PostgreSQL has read it before making it persistent, and a probe reads a temporary copy of it from then on.

import { onceForEach } from '../../base/once.ts';
import type { Reason } from '../../domain/reason.ts';
import { isAboutSession } from '../../domain/session-error.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { keepsFailing } from '../../turn/repeated-failures.ts';
import { type FollowedSlot, followedSlots, slotFailure } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

const usualPauseMs = 30_000;
/** With these, reading idle copies costs the same small share of the time, however many, long and scattered they are. */
const pausePerLoginMs = 60_000;
const pausePerSlotMs = 3_000;
const pausePerReadMs = 100;
/** So many sessions stay open from one usual pause to the next. */
const keptSessions = 3;
/** A read that is due may take this long, on top of a second pause, before the last one no longer counts. */
const overdueMs = 5 * 60_000;

/** Why the copy is not known to decode; null = it is. Only `decoding_fails` is evidence against it. */
export function unreadBecause(view: View, copy: LogicalSlot): Reason | null {
  const kind = copy.synced ? 'probe_slot' : 'advance_logical_slot';
  const failure = slotFailure(view, kind, copy.name);
  if (keepsFailing(failure)) {
    const { message, sqlstate, trouble } = failure;
    const isUnknown = trouble === 'timeout' || isAboutSession(sqlstate);
    return { code: isUnknown ? 'not_read' : 'decoding_fails', message };
  }
  return copy.synced || pausesSinceRead(view, copy, overdueMs) < 2 ? null : { code: 'not_read', message: null };
}

/** Whether the copy must be read now, so that its evidence stays recent. */
export function isReadDue(view: View, copy: LogicalSlot): boolean {
  return pausesSinceRead(view, copy, 0) >= 1;
}

function pausesSinceRead(view: View, { name, synced }: LogicalSlot, graceMs: number): number {
  const last = view.memory.slots.get(name)?.lastAdvance ?? null;
  const readAtMs = last?.endedAtMs ?? (synced ? view.memory.native.synced.get(name)?.sinceMs : undefined) ?? -Infinity;
  const pauseMs = Math.max(usualPauseMs, pauseFor(followedSlots(view)), (last?.tookMs ?? 0) * pausePerReadMs);
  return (view.nowMs - readAtMs - graceMs) / pauseMs;
}

const pauseFor = onceForEach((followed: readonly FollowedSlot[] | null): number => {
  const databases = new Set(followed?.map(({ report }) => report.database));
  return (followed?.length ?? 0) * pausePerSlotMs + Math.max(0, databases.size - keptSessions) * pausePerLoginMs;
});
