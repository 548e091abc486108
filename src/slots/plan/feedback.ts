import type { ServerLook } from '../../domain/server.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { type FollowedSlot, followedSlots, freshLook, isPaused, localLogical } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ownLink } from '../view/chain.ts';
import { needsFeedback } from '../view/feedback.ts';
import { mayRestartFor } from '../view/method.ts';
import { isConsumerIdle } from '../view/slot-memory.ts';
import { overruledForMs, repeatAfterMs } from './setting-waits.ts';

/** A reload takes effect within a fraction of a second. */
const reloadMs = 1_000;
/** The upstream needs this long to look at its slot and publish the result. */
const hurryEveryMs = 2_000;
/** How long this standby waits for the upstream to report that its slot protects nothing any more. */
const forgetWithinMs = 5_000;
/** While feedback is off, nothing protects queries on this standby and its other slots. So this must be rare. */
const renewEveryMs = 10 * 60_000;

/**
 * Switches hot_standby_feedback on where logical slots need it, on this server or further down. It is switched off only if
 * slotkeeper had switched it on and the primary's slots are known. So missing knowledge never ends the protection.
 */
export function planFeedback(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby') return [];
  const isOn = look.settings.hotStandbyFeedback;
  if (needsFeedback(view)) return isOn ? keepUpFeedback(view, look) : switchOn(view, look);
  const isOurs = view.ledger?.feedbackSet === true;
  return isOurs && followedSlots(view) !== null ? [act({ kind: 'set_feedback', mode: 'reset' })] : [];
}

function switchOn(view: View, look: ServerLook): readonly Intent[] {
  const last = view.memory.feedback;
  const sinceMs = view.nowMs - (last?.atMs ?? -Infinity);
  if (last?.mode === 'off') {
    const isForgotten = ownLink(view, look)?.catalogXmin === null;
    if (!isForgotten && sinceMs < forgetWithinMs) return [];
    return [act({ kind: 'set_feedback', mode: 'on' })];
  }
  if (last !== null && sinceMs < (last.mode === 'on' && last.isSeenOn ? repeatAfterMs : reloadMs)) return [];
  if (isFeedbackOverruled(view)) return [hold('hot_standby_feedback', { code: 'feedback_overruled' })];
  return [act({ kind: 'set_feedback', mode: 'on' })];
}

function keepUpFeedback(view: View, look: ServerLook): readonly Intent[] {
  if (look.receiver?.status !== 'streaming') return [];
  const link = ownLink(view, look);
  if (link === null) return [];
  if (link.catalogXmin === null) return isFeedbackLate(view, look) ? [act({ kind: 'hurry_feedback' })] : [];
  return isRenewalDue(view, look) ? [act({ kind: 'set_feedback', mode: 'off' })] : [];
}

/** Whether slots here hold a catalog_xmin that the upstream has not received at all. Until it has, no slot becomes ready. */
function isFeedbackLate({ nowMs, memory }: View, look: ServerLook): boolean {
  if (nowMs - (memory.feedbackHurriedAtMs ?? -Infinity) < hurryEveryMs) return false;
  return look.slots.some((slot) => slot.catalogXmin !== null && !slot.temporary);
}

/**
 * Whether an idle slot needs older catalog rows than the upstream protects for this standby. PostgreSQL moves a physical slot's
 * catalog_xmin only forward, unless feedback was off in between (`PhysicalReplicationSlotNewXmin`). Without that, an older slot
 * would have to wait for its consumer, perhaps forever.
 */
export function needsNewFeedback(view: View, look: ServerLook, { name, report }: FollowedSlot): boolean {
  const protectedFrom = ownLink(view, look)?.catalogXmin ?? null;
  const isOlder = (xmin: Xid | null): boolean =>
    xmin !== null && protectedFrom !== null && xidPrecedes(xmin, protectedFrom);
  // A copy that PostgreSQL synchronizes cannot be dropped. Any other is replaced by one that needs no more than the primary's slot.
  const copy = localLogical(look, name);
  const needed = copy?.synced === true && !copy.temporary ? copy.catalogXmin : report.catalogXmin;
  if (!isOlder(needed) || !isConsumerIdle(view, name)) return false;
  return look.slots.some((slot) => isOlder(slot.catalogXmin) && !slot.temporary);
}

function isRenewalDue(view: View, look: ServerLook): boolean {
  if (isPaused(view) || !mayRestartFor(view, look)) return false;
  if (view.nowMs - (view.memory.feedbackRenewedAtMs ?? -Infinity) < renewEveryMs) return false;
  return (followedSlots(view) ?? []).some((slot) => needsNewFeedback(view, look, slot));
}

/** Whether switching it on had no effect, for example because a command line option overrules it. */
export function isFeedbackOverruled(view: View): boolean {
  const last = view.memory.feedback;
  if (freshLook(view.local)?.settings.hotStandbyFeedback !== false || last?.mode !== 'on' || last.isSeenOn)
    return false;
  const sinceMs = view.nowMs - last.atMs;
  return sinceMs >= reloadMs && sinceMs < overruledForMs;
}
