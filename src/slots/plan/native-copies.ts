import { isPast } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { findSlot, type FollowedSlot, followedSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { twoPhaseBecause } from '../view/incarnation.ts';
import { awaitedNativeSlots, isCascade, missingNativeSettings } from '../view/native.ts';
import { consumerTimeoutMs, isConsumerIdle } from '../view/slot-memory.ts';
import { staysAhead } from '../view/stalled.ts';
import { damageOf } from '../view/verdict.ts';

/** On a busy server, a slot's restart position moves every 15 s unless a transaction holds it. */
const heldForMs = 5 * 60_000;

/**
 * The slots that PostgreSQL's own synchronisation has created here, but cannot complete or repair until their consumers move
 * (FACTS 3). Only a file copy can replace them, because nobody can drop them.
 */
export function stuckNativeSlots(view: View, look: ServerLook): readonly FollowedSlot[] {
  const hasWaited = view.nowMs - view.memory.native.waiting.sinceMs >= consumerTimeoutMs;
  const awaited = new Set(hasWaited && missingNativeSettings(look).length === 0 ? awaitedNativeSlots(view, look) : []);
  return (followedSlots(view) ?? []).filter((slot) => {
    const local = findSlot(look, slot.name);
    if (local?.type !== 'logical' || !local.synced) return false;
    if (awaited.has(slot) && twoPhaseBecause(local, slot.report.twoPhaseAt) !== null && mayStayPrepared(view, local))
      return true;
    if (!isConsumerIdle(view, slot.name)) return false;
    if (awaited.has(slot) || staysAhead(view, slot)) return true;
    // PostgreSQL replaces an invalidated slot by itself, except on a cascading standby.
    return isCascade(view) ? damageOf(slot, local) !== null : local.walOnDisk === false;
  });
}

/**
 * No consumer moves a slot past a transaction that stays prepared. Where the WAL was too long to search, only a restart position
 * that stands still on the primary hints at one.
 */
function mayStayPrepared({ nowMs, memory }: View, { noPrepareBefore, confirmedFlushLsn }: LogicalSlot): boolean {
  if (noPrepareBefore === undefined) return nowMs - memory.native.waitingFor.sinceMs >= heldForMs;
  return isPast(confirmedFlushLsn, noPrepareBefore);
}
