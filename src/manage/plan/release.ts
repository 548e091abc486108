import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { configOf, freshLook, holdsLeader, isPaused, sessionId } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { startTimeoutSecondsOf } from '../view/requests.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';
import { leaseToRelease, mayWrite } from '../view/write-guard.ts';
import { abdicatesBecause, hasSuccessor } from './broken.ts';
import { leadsAloneBesideRemote } from './empty.ts';
import { planSyncRestore } from './failed-handover.ts';
import { behindOffer, failedPromotion, lacksBecause } from './fitness.ts';
import { lostBallot } from './quorum-votes.ts';
import { planFinalPosition } from './switchover.ts';

/** After this many failed starts, another member should lead. */
export const mostStarts = 3;

/** Releases the leader key when this member does not, or should not, lead with it; never while its server may accept writes. */
export function planRelease(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  if (session === null || !holdsLeader(view)) return [];
  const why = releaseBecause(view);
  if (why === null) return [];
  // During a pause the server is not stopped. It takes the key again in a new term, and no other member races for it then.
  if (mayWrite(view) && !isLeftUnfenced(view)) return [hold('leader key', { code: 'release_waits', cause: why })];
  const final = [...planFinalPosition(view), ...planSyncRestore(view, session)];
  // The lease key keeps saying that a running server is not fenced.
  const lease = mayWrite(view) ? {} : leaseToRelease(view);
  return final.length > 0 ? final : [act({ kind: 'release_leader', session, ...lease })];
}

/** Why this member must stop leading; null = it may go on. */
export function releaseBecause(view: View): Reason | null {
  const term = leadingTerm(view);
  if (term === null) return { code: 'term_over' };
  const refusal = refusalOf(view) ?? abdicatesBecause(view) ?? lostBallot(view);
  if (refusal !== null) return refusal;
  const look = freshLook(view.local);
  if (look?.role === 'standby') return failedPromotion(view) ?? lostTimeline(view) ?? lacking(view, look);
  if (look !== null || view.running.has('server')) return null;
  const { disk } = view.local;
  if (disk === null) return null;
  if (view.memory.lead.handover?.term === term) return { code: 'switchover' };
  if (disk.kind !== 'cluster') return leadsAloneBesideRemote(view) ? null : { code: 'no_data' };
  if (isPaused(view)) return null;
  // This agent cannot start the server. Another member may know the configuration.
  if (configOf(view) === null && view.memory.lead.data.savedConfig !== null) return { code: 'no_config' };
  const downMs = view.nowMs - (view.memory.lead.downSinceMs ?? view.nowMs);
  if (downMs >= startTimeoutSecondsOf(view) * 1_000 && hasSuccessor(view)) return { code: 'down_too_long' };
  return (view.failures.get('start_server')?.count ?? 0) >= mostStarts ? { code: 'server_unstartable' } : null;
}

/** The leader of a standby cluster has what the remote primary has sent. What it lacks is not known. */
function lacking(view: View, look: ServerLook): Reason | null {
  return standbyClusterOf(view) === null ? lacksBecause(view, look) : null;
}

/** A server that crashed during its promotion has this long to replay its WAL again. */
const replayMs = 10_000;

function lostTimeline(view: View): Reason | null {
  const { offered } = view.memory.lead;
  return offered !== null && view.nowMs - offered.atMs >= replayMs ? behindOffer(view) : null;
}
