// The evidence that a copy decodes is that PostgreSQL has recently read it without an error (S2.26).
//
// An advance reads all WAL from the copy's restart position, and the snapshot there, even if it moves nothing. So the copy of a
// moving slot proves itself, and an idle one is advanced to where it is. A copy that PostgreSQL synchronizes cannot be advanced.
// PostgreSQL has read it before making it persistent, and a probe reads a temporary copy of it from then on.

import type { Reason } from '../../domain/reason.ts';
import { isAboutSession } from '../../domain/session-error.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { keepsFailing } from '../refusals.ts';
import { followedSlots } from '../select.ts';
import type { View } from '../view.ts';

const usualPauseMs = 30_000;
/** With these two, reading idle copies costs the same small share of the time, however many and however long they are. */
const pausePerSlotMs = 3_000;
const pausePerReadMs = 100;
/** A read that is due may take this long, on top of a second pause, before the last one no longer counts. */
const overdueMs = 5 * 60_000;

/** Why the copy is not known to decode; null = it is. Only `decoding_fails` is evidence against it. */
export function unreadBecause(view: View, copy: LogicalSlot): Reason | null {
  const kind = copy.synced ? 'probe_slot' : 'advance_logical_slot';
  const failure = view.failures.size === 0 ? undefined : view.failures.get(`${kind}:${copy.name}`);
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
  const slots = followedSlots(view)?.length ?? 0;
  const pauseMs = Math.max(usualPauseMs, slots * pausePerSlotMs, (last?.tookMs ?? 0) * pausePerReadMs);
  return (view.nowMs - readAtMs - graceMs) / pauseMs;
}
