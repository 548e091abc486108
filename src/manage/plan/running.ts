import { equal } from '../../base/equal.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { planPositions } from '../../slots/plan/positions.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer, lockedOutAfterMs, lockedOutMs } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { foreignBecause, refusalOf } from '../../turn/refusal.ts';
import { freshLook, isPaused } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { planOrphans } from './broken.ts';
import { planConfiguration } from './configure.ts';
import { isMendable } from './diverged.ts';
import { furthest } from './fitness.ts';
import { planFollow, planFollowAtStart } from './follow.ts';
import { conflictOfStandby, foundAtLeader, relationOfStandby } from './history-relation.ts';
import { isInDoubt, isLongStreamless } from './remote-line.ts';
import { isUnusedBootstrap, unusedBootstrap } from './unused-bootstrap.ts';

/** A primary that leads. */
export function serve(view: View, plan: ServerPlan): readonly Intent[] {
  const why: Reason = { code: 'primary_in_standby_cluster' };
  if (standbyClusterOf(view) !== null && !isPaused(view)) return [act({ kind: 'stop_server', mode: 'fast', why })];
  // Completes a promotion that its agent did not survive, or that somebody else has started.
  const passing = planPositions(view);
  return passing.length > 0 ? passing : planConfiguration(view, plan);
}

/** A running standby: it gets the right upstream, and is stopped if its WAL has diverged. */
export function stream(view: View, plan: ServerPlan): readonly Intent[] {
  const look = freshLook(view.local);
  const why = look === null || isPaused(view) ? null : stopBecause(view, look);
  if (why !== null) return [act({ kind: 'stop_server', mode: 'fast', why })];
  const passing = leadingTerm(view) === null ? [] : planPositions(view);
  if (passing.length > 0) return passing;
  const conflict = conflictOfStandby(view);
  const follow = conflict === null ? planFollow(view, plan) : [hold('follow', conflict)];
  return [...follow, ...planConfiguration(view, plan)];
}

/** Why a standby must be stopped for a repair; null = it need not be. */
function stopBecause(view: View, look: ServerLook): Reason | null {
  const { keys } = view.consul;
  if (isUnusedBootstrap(view) && foreignBecause(view, look.systemIdentifier) !== null) return unusedBootstrap;
  const leader = keys === null ? null : leaderName(keys);
  const isStandbyCluster = standbyClusterOf(view) !== null;
  if (leader === null || (leader === view.self.name && !isStandbyCluster)) return null;
  const conflict = conflictOfStandby(view);
  if (conflict !== null) return conflict;
  if (!isStandbyCluster && foundAtLeader(view) === 'missing') return { code: 'stray_wal', leader };
  // Clients may read from a standby cluster even if its data can't be repaired, so it is not stopped then.
  if (isStandbyCluster ? !isInDoubt(view) || !isMendable(view) : !isLongStreamless(view)) return null;
  const relation = relationOfStandby(view, look.timeline, look.replayedLsn ?? furthest(look));
  return relation.kind === 'diverged' ? relation.why : null;
}

/** A server that the agent cannot query. If it only refuses the agent, the new configuration may be the remedy. */
export function tendSilent(view: View, plan: ServerPlan): readonly Intent[] {
  const server = answeringServer(view.local);
  if (server === null) return [...planOrphans(view), ...planFollowAtStart(view, plan)];
  const isUnleased = server.role === 'primary' && leadingTerm(view) === null;
  if (isUnleased || refusalOf(view) !== null || equal(view.memory.lead.configured.plan, plan)) return [];
  return lockedOutMs(view) < lockedOutAfterMs ? [] : [act({ kind: 'configure_server', plan })];
}
