import type { Reason } from '../../domain/reason.ts';
import { furthestOf } from '../../domain/server.ts';
import { freshLook } from '../select.ts';
import type { LeadMemory, View } from '../view.ts';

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
    return starving.at === at ? starving : { ...starving, at };
  }
  return at !== null && at === starving?.at && at < (from ?? at) ? starving : null;
}

/**
 * Why a running standby can't be relied on: it received nothing while the leader went on writing; null = it is fine. Unless its
 * WAL is known to be the leader's, its position proves nothing: its last WAL may exist only here.
 */
export function receivesNoWalBecause(view: View): Reason | null {
  const look = freshLook(view.local);
  const { starving } = view.memory.lead;
  const optime = view.memory.lastStatus?.optime ?? 0n;
  // A standby that restores from an archive gets its WAL file by file.
  if (look?.role !== 'standby' || look.settings.restoresFromArchive || starving === null) return null;
  if (view.nowMs - starving.sinceMs < starvedAfterMs || optime <= (starving.from ?? optime)) return null;
  const hasAll = (hasProvenWal(view) || isOwnStatus(view)) && (furthestOf(look) ?? 0n) >= optime;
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
 * Whether this run of the server is known to have a leader's WAL. A comparison shows that, but a busy leader has often removed the
 * checkpoint that it needs. Replay of streamed WAL shows it too, because each record names the position of the one before.
 */
function hasProvenWal(view: View): boolean {
  const look = freshLook(view.local);
  const { data, streamedRun, streamedFrom = null } = view.memory.lead;
  if (look === null || data.compared?.found === 'missing') return false;
  if (data.compared?.found === 'held' && data.compared.startedAtWallMs === look.startedAtWallMs) return true;
  return streamedRun === look.startedAtWallMs && streamedFrom !== null && (look.replayedLsn ?? 0n) > streamedFrom;
}
