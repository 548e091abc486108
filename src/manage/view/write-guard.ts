import { letsWrite } from '../../domain/action-table.ts';
import type { Guard } from '../../domain/lead.ts';
import { evictionLimit } from '../../domain/lease.ts';
import { fenceMarginMs, heldTerm, leaseDeadlineMs, ownLease, usualLeaseMs } from '../../turn/tenure.ts';
import type { Memory, View } from '../../turn/view.ts';

/** So much of the lease must be left to start, or to stop again, what lets a server accept writes. */
const promotionNeedsMs = 4_000;

/** The field of `release_leader` that ends an extended lease; empty where the cluster has never had one. */
export function leaseToRelease({ consul: { keys } }: View): { readonly term?: number } {
  return keys?.lease == null || keys.leader === null ? {} : { term: keys.leader.modifyIndex };
}

/** When this member stops leading in that term, unless it renews its session or the others agree again; null = it has neither. */
export function leadDeadlineMs(view: View, term: number): number | null {
  const { agreement } = view.memory.lead.failsafe;
  const leaseMs = heldTerm(view) === term ? leaseDeadlineMs(view) : null;
  const agreedMs = agreement?.term === term ? agreement.deadlineMs : null;
  const deadlinesMs = [leaseMs, agreedMs].filter((ms) => ms !== null);
  return deadlinesMs.length === 0 ? null : Math.max(...deadlinesMs);
}

/** Whether enough of the lease is left to begin an action that lets the server accept writes. */
export function hasLeaseLeft(view: View): boolean {
  const deadlineMs = leaseDeadlineMs(view);
  if (deadlineMs === null) return false;
  const shortMs = evictionLimit(ownLease(view))?.forMs ?? Infinity;
  const wholeMs = Math.min(shortMs, usualLeaseMs(view)) - fenceMarginMs;
  return deadlineMs - view.nowMs >= Math.min(promotionNeedsMs, wholeMs / 2);
}

/** Whether the server here may accept writes now or soon. True until a look proves otherwise, and also while nothing is known. */
export function mayWrite(view: View): boolean {
  if (view.memory.lead.mayWriteSinceMs !== null) return true;
  const action = view.running.get('server')?.action;
  return action !== undefined && letsWrite(action);
}

/** What the lifeline must guard: a leader's server until its lease ends, and a deposed leader's until it is known to be down. */
export function guardOf({ lead: { guard } }: Memory): Guard {
  return guard === null ? { kind: 'none' } : { kind: 'leader', ...guard };
}
