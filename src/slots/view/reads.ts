// The evidence that a copy decodes is that PostgreSQL has recently read it without an error (S2.26).
//
// An advance reads all WAL from the copy's restart position, and the snapshot there, even if it moves nothing. So the copy of a
// moving slot proves itself, and an idle one is advanced to where it is. A copy that PostgreSQL synchronizes cannot be advanced.
// PostgreSQL has read it before making it persistent, and a probe reads a temporary copy of it from then on.

import { onceForEach } from '../../base/once.ts';
import type { ActionFailure } from '../../domain/action.ts';
import type { Reason } from '../../domain/reason.ts';
import { isAboutFiles } from '../../domain/session-error.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { keepsFailing } from '../../turn/repeated-failures.ts';
import { type FollowedSlot, followedSlots, slotFailure } from '../../turn/select.ts';
import type { Failure, View } from '../../turn/view.ts';
import { paymentMs } from './allowance.ts';

const usualPauseMs = 30_000;
/** With these, reading idle copies costs the same small share of the time, however many, long and scattered they are. */
const pausePerLoginMs = 60_000;
const pausePerSlotMs = 3_000;
const pausePerReadMs = 100;
/** So many sessions stay open from one usual pause to the next. */
const keptSessions = 3;
/** A read that is due may take this long, on top of a second pause, before the last one no longer counts. */
const overdueMs = 5 * 60_000;

const insufficientPrivilege = '42501';

/** Why the copy is not known to decode; null = it is. Only `decoding_fails` is evidence against it. */
export function unreadBecause(view: View, copy: LogicalSlot): Reason | null {
  const kind = copy.synced ? 'probe_slot' : 'advance_logical_slot';
  const failure = slotFailure(view, kind, copy.name);
  if (failure?.decodingError !== undefined) return { code: 'decoding_fails', message: failure.decodingError };
  // A synchronized copy follows its slot without the agent, and can be beyond replay for as long as a query holds that back.
  const mayWait = copy.synced && failure?.trouble === 'timeout';
  if (keepsFailing(failure, mayWait ? overdueMs : undefined)) return { code: 'not_read', message: failure.message };
  if (copy.synced) return null;
  const hasExpired = pausesSinceRead(view, copy, overdueMs) >= 2;
  return hasExpired ? { code: 'not_read', message: null } : null;
}

/**
 * Whether the last of these failures is one that the copy's consumer would get too. Any other error can come from how or when the
 * agent has asked: from its login, its rights, a limit, or a position that has moved.
 */
export function showsUndecodable(local: View['local'], failure: Failure, { isAtLogin }: ActionFailure): boolean {
  const { attempt, sqlstate, trouble } = failure;
  if (attempt.kind !== 'probe_slot' && attempt.kind !== 'advance_logical_slot') return false;
  if (isAtLogin === true || !keepsFailing(failure)) return false;
  // The session has ended without an error, so decoding may have crashed it.
  if (sqlstate === null) return trouble === 'other';
  if (isAboutFiles(sqlstate)) return true;
  // A superuser is denied only files.
  return sqlstate === insufficientPrivilege && local.look?.privileges.superuser === true;
}

/** Whether the copy must be read now, so that its evidence stays recent. */
export function isReadDue(view: View, copy: LogicalSlot): boolean {
  return pausesSinceRead(view, copy, 0) >= 1;
}

function pausesSinceRead(view: View, { name, synced }: LogicalSlot, graceMs: number): number {
  const last = view.memory.slots.get(name)?.lastAdvance ?? null;
  const synchronizedAtMs = synced ? view.memory.native.synced.get(name)?.sinceMs : undefined;
  const readAtMs = last?.endedAtMs ?? synchronizedAtMs ?? -Infinity;
  const pauseMs = Math.max(usualPauseMs, pauseFor(followedSlots(view)), pauseAfterRead(view, name));
  return (view.nowMs - readAtMs - graceMs) / pauseMs;
}

/** A pause after which reading the slot again stays within its share of the standby's allowance, and of the time. */
export function pauseAfterRead(view: View, name: string): number {
  const last = view.memory.slots.get(name)?.lastAdvance ?? null;
  if (last === null) return 0;
  const shares = Math.max(1, followedSlots(view)?.length ?? 0);
  return Math.max(paymentMs(last.readBytes ?? 0n) * shares, last.tookMs * pausePerReadMs);
}

const pauseFor = onceForEach((followed: readonly FollowedSlot[] | null): number => {
  const databases = new Set(followed?.map(({ report }) => report.database));
  const slots = followed?.length ?? 0;
  const logins = Math.max(0, databases.size - keptSessions);
  return slots * pausePerSlotMs + logins * pausePerLoginMs;
});
