// When a copy is advanced: by a budget while the primary runs, and at once when it has stopped (`catch-up.ts`).
//
// An advance reads all WAL from the copy's `restart_lsn`, however small its step is. That position moves only at a record of
// running transactions, which the primary writes every 15 s, and not at all while a write transaction stays open. Following each
// published position would thus read the same WAL many times for each slot. A longer interval alone does not help much: one advance
// moves `restart_lsn` only to the first such record that it passes, so the next one reads nearly all of that WAL again.
//
// The cheapest time for an advance is just after the consumer has passed such a record. The primary's own slot shows that: its
// `restart_lsn` is then ahead of the copy's. So there are two kinds of advances:
//
// - A necessary one can move `restart_lsn`, makes the copy ready, or renews the evidence for it (`view/reads.ts`). It never waits
//   for the allowance, nor does the rest of an advance that stopped short. So a copy retains no more WAL or catalog rows than the
//   consumer's slot did at the replayed position, however busy the primary is.
// - Any other only moves the confirmed position, and so saves repeated changes after a failover. It is paid from what the necessary
//   ones leave of the standby's allowance (`view/allowance.ts`). At low rates of WAL that is never exhausted.

import type { ActionOf } from '../../domain/action.ts';
import { hasReached, type Lsn, minLsn } from '../../domain/lsn.ts';
import { hasReplayedTo, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { dueRequest, type FollowedSlot, localLogical } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { mayMoveRestart } from '../view/advances.ts';
import { allowanceLeft, bytesReadBy } from '../view/allowance.ts';
import { isReadDue } from '../view/reads.ts';
import { needsSecondAdvance, startsTooEarly } from '../view/stalled.ts';
import { damageOf } from '../view/verdict.ts';
import { mayStart } from './may-start.ts';

type Advance = ActionOf<'advance_logical_slot'>;

/** The longest pause after an advance, since the next one may be short. */
const longestPauseMs = 10_000;

/**
 * S1: the target is the consumer's confirmed position on the primary. The statement itself never goes beyond what is replayed
 * here, nor backward.
 */
export function planAdvances(view: View, look: ServerLook, copied: readonly FollowedSlot[]): readonly Intent[] {
  const isSwitchoverDue = dueRequest(view) !== null;
  const isShort = allowanceLeft(view) <= 0n;
  const intents: Intent[] = [];
  const optional: Advance[] = [];
  for (const followed of copied) {
    const copy = localLogical(look, followed.name);
    if (copy === null || !wantsAdvance(view, followed, copy)) continue;
    const obstacle = obstacleTo(view, look, followed.position, copy);
    if (obstacle !== null) intents.push(obstacle);
    if (obstacle !== null || isPausing(view, copy)) continue;
    const advance: Advance = {
      kind: 'advance_logical_slot',
      slot: copy.name,
      database: copy.database,
      target: followed.position,
    };
    const unreached = isShort ? unreachedTarget(view, look, copy) : null;
    if (isSwitchoverDue || isNecessary(view, followed, copy)) intents.push(act(advance));
    else if (unreached !== null) intents.push(act({ ...advance, target: minLsn(unreached, advance.target) }));
    else optional.push(advance);
  }
  return [...intents, ...withinAllowance(view, optional).map(act)];
}

function wantsAdvance(view: View, followed: FollowedSlot, copy: LogicalSlot): boolean {
  const position = copy.confirmedFlushLsn;
  if (position === null || position > followed.position || copy.synced || copy.temporary) return false;
  const isBehind = position < followed.position;
  if (!isBehind && !isReadDue(view, copy) && !needsSecondAdvance(view, followed)) return false;
  return damageOf(followed, copy) === null && followed.report.invalidation === null;
}

function obstacleTo(view: View, look: ServerLook, target: Lsn, copy: LogicalSlot): Intent | null {
  const subject = `slot ${copy.name}`;
  if (copy.active) return hold(subject, { code: 'decoded_here' });
  // The last advance stopped where replay ended. Only a newer look can show further replay.
  if (missedTarget(view, copy) === null || isReadDue(view, copy)) return null;
  const reach = look.replayedLsn === null ? null : minLsn(target, look.replayedLsn);
  const isOutOfReach = reach === null || hasReached(copy.confirmedFlushLsn, reach);
  return isOutOfReach ? hold(subject, { code: 'replay_behind' }) : null;
}

/** Even necessary advances of a copy take at most half of the time. */
function isPausing({ memory, nowMs }: View, copy: LogicalSlot): boolean {
  const last = memory.slots.get(copy.name)?.lastAdvance ?? null;
  return last !== null && nowMs < last.endedAtMs + Math.min(last.tookMs, longestPauseMs);
}

function isNecessary(view: View, followed: FollowedSlot, copy: LogicalSlot): boolean {
  return mayMoveRestart(view, copy) || startsTooEarly(view, followed) || isReadDue(view, copy);
}

/**
 * The target that the last advance stopped short of, if replay has reached it; else null. That advance was one of several steps, or
 * ended with replay, perhaps just before the record that moves `restart_lsn`. A newer target could be missed again, without end.
 */
function unreachedTarget(view: View, look: ServerLook, copy: LogicalSlot): Lsn | null {
  const target = missedTarget(view, copy);
  return target !== null && hasReplayedTo(look, target) ? target : null;
}

/** Null = the last advance of the copy has reached its target, or there was none. */
function missedTarget({ memory }: View, copy: LogicalSlot): Lsn | null {
  const last = memory.slots.get(copy.name)?.lastAdvance ?? null;
  return last !== null && last.reached < last.target ? last.target : null;
}

/** Those that have waited longest go first. The last one may overdraw the allowance, so that no advance is too long for it. */
function withinAllowance(view: View, advances: readonly Advance[]): readonly Advance[] {
  let left = allowanceLeft(view);
  if (left <= 0n) return [];
  const costs = advances.map((advance) => ({ advance, bytes: bytesReadBy(view, advance) }));
  const total = costs.reduce((sum, { bytes }) => sum + bytes, 0n);
  if (total <= left) return advances;
  const lastAtMs = ({ slot }: Advance): number => view.memory.slots.get(slot)?.lastAdvance?.endedAtMs ?? 0;
  const paid: Advance[] = [];
  for (const { advance, bytes } of costs.sort((a, b) => lastAtMs(a.advance) - lastAtMs(b.advance))) {
    if (left <= 0n) break;
    if (mayStart(view, advance).kind !== 'pass') continue;
    paid.push(advance);
    left -= bytes;
  }
  return paid;
}
