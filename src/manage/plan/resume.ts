import { isTaggedOut } from '../../cluster/candidates.ts';
import { acquireLeader } from '../../slots/plan/leader-key.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { lockedOutAfterMs, lockedOutMs, servingServer } from '../../turn/health.ts';
import type { Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { configOf, isPaused, sessionId } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { unlistedBecause } from '../view/failsafe.ts';
import { ownDataReplaced } from '../view/own-data.ts';
import { ledElsewhere } from '../view/takeover.ts';
import { hasLeaseLeft, mayWrite } from '../view/write-guard.ts';
import { hasSuccessor } from './broken.ts';
import { failedPromotion } from './fitness.ts';
import { newestTimeline } from './leader-timelines.ts';

/**
 * A changed password locks out every agent, so after a restart of the leader's agent no member could win the election. As a last
 * resort the former leader takes the key again without a login (L15).
 */
export function planResume(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  const { vacant, lastLeader } = view.memory.lead;
  const isOpen = vacant?.openSinceMs != null && view.consul.contact.kind === 'good' && hasLeaseLeft(view);
  if (session === null || !isOpen || mayWrite(view) || !canResume(view) || hasSuccessor(view)) return [];
  // A Patroni leads without listing its term.
  const isLast = lastLeader === null || lastLeader.name === view.self.name;
  return isLast && unlistedBecause(view) === null ? [acquireLeader(view, session)] : [];
}

/**
 * Whether this standby, which refuses its agent, provably has all of the cluster's WAL: its data was the primary's in the last
 * term, and its control file has reached the last published position.
 */
export function canResume(view: View): boolean {
  const server = servingServer(view.local);
  if (server?.role !== 'standby' || lockedOutMs(view) < lockedOutAfterMs) return false;
  if (configOf(view) === null || isPaused(view) || standbyClusterOf(view) !== null) return false;
  if (isTaggedOut(view.self.tags) || (refusalOf(view) ?? ledElsewhere(view) ?? failedPromotion(view)) !== null)
    return false;
  const last = view.consul.keys?.terms?.value?.findLast(({ term }) => term !== leadingTerm(view));
  if (last?.leader !== view.self.name || last.term !== view.memory.lead.data.writtenUnder?.term) return false;
  const reached = view.local.health.probe?.recoveredLsn;
  const published = view.memory.lastStatus?.optime;
  // Without a `status` there is no position to reach, and the term of the data is the only proof.
  const hasAll = reached !== undefined && (published === undefined || reached >= published);
  return hasAll && ownDataReplaced(view, reached) === null && server.timeline >= newestTimeline(view.consul);
}
