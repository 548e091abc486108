import { leaderName } from '../../domain/cluster.ts';
import { hasReached, isPast } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { furthestOf } from '../../domain/server.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import { freshLook, ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** A standby that switches to another leader has no stream for a moment. */
const starvedAfterMs = 5_000;

export function streamlessAfter(view: View): LeadMemory['streamless'] {
  const look = freshLook(view.local);
  // A standby whose upstream refuses it again and again reports `streaming` for a moment each time.
  const isStreaming = look?.receiver?.status === 'streaming' && look.receiver.sinceWallMs !== 0;
  if (look?.role !== 'standby' || isStreaming) return null;
  return view.memory.lead.streamless ?? { sinceMs: view.nowMs };
}

/** A standby that cannot store WAL, as with a full disk, gets a new stream every five seconds, and loses it again. */
export function starvingAfter(view: View): LeadMemory['starving'] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby') return null;
  const { starving } = view.memory.lead;
  const at = furthestOf(look);
  const from = view.memory.lastStatus?.optime ?? null;
  if (streamlessAfter(view) !== null) {
    if (starving === null) return { sinceMs: view.nowMs, at, from };
    // The first look may precede the first read of `status`.
    const first = starving.from ?? from;
    return starving.at === at && starving.from === first ? starving : { ...starving, at, from: first };
  }
  return at !== null && at === starving?.at && at < (from ?? at) ? starving : null;
}

export function followingRunAfter(before: View, view: View): number | null {
  const { followingRun = null } = view.memory.lead;
  const earlier = before.local.look;
  const look = view.local.look;
  if (look === null || earlier?.startedAtWallMs !== look.startedAtWallMs || followingRun === look.startedAtWallMs)
    return followingRun;
  const hasAdvanced = earlier.replayedLsn !== null && isPast(look.replayedLsn, earlier.replayedLsn);
  return hasAdvanced && streamsFromLeader(before) && streamsFromLeader(view) ? look.startedAtWallMs : followingRun;
}

/** Another member may have been started as a primary by hand, so its stream proves nothing. */
function streamsFromLeader(view: View): boolean {
  const { look } = view.local;
  const leader = view.consul.keys === null ? null : leaderName(view.consul.keys);
  const isStreaming = look?.receiver?.status === 'streaming' && look.replaysOwnWal !== true;
  return isStreaming && leader !== null && ownUpstream(view) === leader;
}

/**
 * Why a running standby can't be relied on: it received nothing while the leader went on writing; null = it is fine. Unless its
 * WAL is known to be the leader's, its position proves nothing: its last WAL may exist only here.
 */
export function receivesNoWalBecause(view: View): Reason | null {
  const look = freshLook(view.local);
  const { starving } = view.memory.lead;
  const optime = view.memory.lastStatus?.optime;
  // Only a published position shows that the leader went on writing.
  if (optime === undefined) return null;
  // A standby that restores from an archive gets its WAL file by file.
  if (look?.role !== 'standby' || look.settings.restoresFromArchive || starving === null) return null;
  if (view.nowMs - starving.sinceMs < starvedAfterMs || optime <= (starving.from ?? optime)) return null;
  const hasAll = (hasProvenWal(view) || isOwnStatus(view)) && hasReached(furthestOf(look), optime);
  return hasAll ? null : { code: 'starved' };
}

/** Whether this member itself was the leader that wrote that `status`, which may be read only later. */
function isOwnStatus({ self, memory: { lead, lastStatus } }: View): boolean {
  return lead.lastLeader?.name === self.name && lead.lastLeader.term === lastStatus?.extras?.term;
}

/** The same for the race. Where the standby's WAL is known to match, only `maximum_lag_on_failover` limits how much it may lack. */
export function unprovenWalBecause(view: View): Reason | null {
  const look = freshLook(view.local);
  if (look === null) return null;
  if (view.memory.lead.data.compared?.found === 'missing') return { code: 'stray_wal_of_last' };
  return hasProvenWal(view) ? null : receivesNoWalBecause(view);
}

/**
 * Whether this run of the server has been seen to follow a leader. A comparison shows that, but a busy leader has often removed the
 * checkpoint that it needs. Replay of the leader's stream is weaker evidence: it stops after stray WAL unless the last records
 * of both happen to have the same positions.
 */
function hasProvenWal(view: View): boolean {
  const run = freshLook(view.local)?.startedAtWallMs;
  const { data, followingRun } = view.memory.lead;
  if (run === undefined || data.compared?.found === 'missing') return false;
  return followingRun === run || (data.compared?.found === 'held' && data.compared.startedAtWallMs === run);
}
