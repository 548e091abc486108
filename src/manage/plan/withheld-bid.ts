// Every candidate, also of an older release, waits for the bid of a former leader whose agent is alive (L8). These are the cases
// in which that leader makes none although its server accepts no writes.

import { isTaggedOut } from '../../cluster/candidates.ts';
import { synchronyIn } from '../../cluster/sync.ts';
import type { Reason } from '../../domain/reason.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { confirmedFault } from '../../turn/health.ts';
import { configOf, dueRequest, hasBidSinceVacant, isPaused, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isForced, isNamesakeOfHolder } from '../view/former-leader.ts';
import { startTimeoutSecondsOf } from '../view/requests.ts';
import { mayLeaseLast } from '../view/seen-lease.ts';
import { dataTerm, unfencedLeader, wasPrimarySince } from '../view/unfenced.ts';
import { brokenBecause } from './broken.ts';
import { unfitBecause } from './fitness.ts';
import { conflictWithoutLeader } from './history-relation.ts';
import { mostStarts } from './release.ts';

/** How long a server may stay down without an attempt to start it, even if `primary_start_timeout` is shorter. */
const leastStartMs = 15_000;

/** Why this member makes no bid in the present vacancy; null = it makes one as soon as its server accepts no writes. */
export function withholdsBid(view: View): Reason | null {
  if (hasOtherData(view) && !isForced(view)) return { code: 'former_unfenced', leader: view.self.name };
  if (isNamesakeOfHolder(view) && mayLeaseLast(view)) return { code: 'former_lease_lasts', leader: view.self.name };
  return isComingBack(view) ? unfitBecause(view) : null;
}

/** A host that has replaced an unfenced leader under the same name cannot speak for that leader's server. */
function hasOtherData(view: View): boolean {
  const unfenced = unfencedLeader(view);
  if (unfenced?.leader !== view.self.name) return false;
  // A major upgrade replaces the data on the same host, and then publishes the new system identifier.
  const isUpgraded = (view.consul.keys?.initialize?.modifyIndex ?? 0) > unfenced.index;
  return !isUpgraded && !wasPrimarySince(view, unfenced.dataTerm);
}

/** Whether the server here may be the only one with the last commits, and is expected to run soon. */
export function isComingBack(view: View): boolean {
  const { keys } = view.consul;
  const { lastLeader, gaveUp, unfinishedHandover } = view.memory.lead;
  const last = keys?.terms?.value?.at(-1);
  if (last?.leader !== view.self.name || (lastLeader !== null && lastLeader.name !== last.leader)) return false;
  if (synchronyIn(keys, configOf(view)).kind !== 'off' || standbyClusterOf(view) !== null) return false;
  if (isTaggedOut(view.self.tags) || dueRequest(view)?.leader === null) return false;
  if (gaveUp?.term === last.term || unfinishedHandover !== null) return false;
  // A server that crashes during each start must not interrupt the election each time.
  const isOwnKey = keys?.members.get(view.self.name)?.session === sessionId(view.session);
  if (isOwnKey && hasBidSinceVacant(view, view.self.name)) return false;
  const unfit = unfitBecause(view)?.code;
  return (unfit === 'server_down' || unfit === 'paused') && hasLastData(view) && !cannotStart(view);
}

/** Data that has not been read yet may be the last leader's. */
function hasLastData(view: View): boolean {
  const { look, disk } = view.local;
  if (disk !== null && (disk.kind !== 'cluster' || conflictWithoutLeader(view, disk) !== null)) return false;
  const isUnread = look === null && disk === null && view.memory.lead.data.savedConfig === null;
  const others = view.consul.keys?.terms?.value?.findLast(({ leader }) => leader !== view.self.name);
  return isUnread || dataTerm(view) > (others?.term ?? 0);
}

/** The evidence for which a leader would give up its key (L15). A recovery that makes progress is none, however long it takes. */
function cannotStart(view: View): boolean {
  if (isPaused(view)) return false;
  const timeoutMs = startTimeoutSecondsOf(view) * 1_000;
  const { downSinceMs, vacant } = view.memory.lead;
  // `primary_start_timeout: 0` asks for a failover after every crash, but a server that was stopped in a pause has not crashed.
  if (timeoutMs === 0 && vacant?.pausedUntilMs === null) return true;
  const failed = view.failures.get('start_server')?.count ?? 0;
  if (failed >= mostStarts || confirmedFault(view.local) !== null || brokenBecause(view) !== null) return true;
  const downMs = view.nowMs - (downSinceMs ?? view.nowMs);
  if (failed > 0 && downMs >= timeoutMs) return true;
  const isStarting = view.running.has('server') || view.local.health.probe?.processes === 'server';
  const isUnconfigured = configOf(view) === null;
  return !isStarting && downMs >= Math.max(leastStartMs, isUnconfigured ? 0 : timeoutMs);
}
