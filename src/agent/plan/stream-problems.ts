import { currentStatus } from '../../cluster/members.ts';
import { repointHint } from '../../cluster/way-back.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import { formatLsn, isPast } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { receivesNoWalBecause } from '../../manage/view/receives-no-wal.ts';
import { branchPoint, freshLook, ownUpstream, timesOf } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { isPastLeader } from '../view/past-leader.ts';

/** A standby retries every five seconds, and after a failover all standbys change their upstream at once. */
const changeOverMs = 15_000;

/** A running standby looks healthy from outside. Only PostgreSQL's log says why it can't stream. */
export function streamProblems(view: View): readonly Problem[] {
  const { vacant, starving, followed } = view.memory.lead;
  const look = freshLook(view.local);
  if (look === null) return [];
  const { keys } = view.consul;
  const diverged = divergence(view, look);
  // In these two cases the time without a stream is not counted.
  const isUntimed = (keys !== null && leaderName(keys) === null) || look.settings.restoresFromArchive;
  if (diverged.length > 0 && isUntimed) return diverged;
  if (vacant !== null || starving === null) return [];
  const sinceMs = Math.max(starving.sinceMs, followed?.atMs ?? -Infinity);
  // Another manager needs one round of its loop to change the upstream.
  const graceMs = changeOverMs + (view.self.ha === 'manage' ? 0 : timesOf(view).loopWait * 1_000);
  if (view.nowMs - sinceMs < graceMs) return [];
  if (diverged.length > 0) return diverged;
  const why = receivesNoWalBecause(view);
  if (why === null && !lacksWalOfIdleLeader(view, look, sinceMs + graceMs)) return [];
  const what =
    why === null
      ? 'this standby is behind the leader, and receives no WAL'
      : `this standby is falling behind: ${sentenceOf(why)}`;
  return [{ code: 'no_stream', subject: 'starved', severity: 'error', what, fix: streamFix(view, look) }];
}

/** An idle leader gives no sign of life, but a dead one would have lost its key within `ttl`. */
function lacksWalOfIdleLeader(view: View, look: ServerLook, fromMs: number): boolean {
  const { interruption } = view.memory.lead;
  const ledSinceMs = interruption == null ? -Infinity : (interruption.endedAtMs ?? Infinity);
  const isAlive = view.nowMs - Math.max(fromMs, ledSinceMs) >= timesOf(view).ttl * 1_000;
  const optime = currentStatus(view.consul.keys)?.optime;
  const end = furthestOf(look);
  const isBehind = end !== null && isPast(optime, end);
  return isAlive && !look.settings.restoresFromArchive && isBehind;
}

/** The standby has replayed WAL that the leader's history does not contain. A managing agent repairs this itself. */
function divergence(view: View, look: ServerLook): readonly Problem[] {
  if (view.self.ha === 'manage' || look.role !== 'standby' || look.timelineMayBeStale === true) return [];
  const evidence = evidenceOfDivergence(view, look);
  if (evidence === null) return [];
  const what = `the data has diverged from the leader's, which ${evidence}`;
  return [{ code: 'diverged', severity: 'error', what, fix: hints.diverged.member(siteOf(view)) }];
}

function evidenceOfDivergence(view: View, { timeline, replayedLsn }: ServerLook): string | null {
  const branch = branchPoint(view, timeline);
  if (branch !== null && isPast(replayedLsn, branch)) return `left timeline ${timeline} at ${formatLsn(branch)}`;
  return isPastLeader(view.memory) ? `had less WAL on timeline ${timeline} than this standby has replayed` : null;
}

function streamFix(view: View, look: ServerLook): Advice {
  const { keys } = view.consul;
  const slot = look.settings.primarySlotName;
  const upstream = ownUpstream(view);
  const isMissing = slot !== '' && currentStatus(keys)?.extras?.physical.has(slot) === false;
  if (isMissing && keys !== null && upstream === leaderName(keys)) return hints.no_stream.slot(siteOf(view), slot);
  const former = keys === null ? null : repointHint(keys, view.self.name, upstream);
  if (former !== null) return former;
  const isLost =
    keys !== null &&
    upstream === leaderName(keys) &&
    currentStatus(keys)?.extras?.physical.get(slot)?.invalidation !== undefined;
  if (isLost && look.settings.delaysReplay !== true) return hints.no_stream.removed(siteOf(view));
  // A new copy would discard the past state that such a standby exists to keep.
  return hints.no_stream[look.settings.delaysReplay === true ? 'delayed' : 'other'](siteOf(view));
}
