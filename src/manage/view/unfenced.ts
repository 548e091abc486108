// A paused leader stops fencing only after the lease key says so, and is then not replaced on a timeout (L10).

import { unfencedIn } from '../../cluster/former-leader.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Unfenced } from '../../domain/lease.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import { isPaused } from '../../turn/select.ts';
import { isWrittenBack, originOf } from '../../turn/snapshot-restore.ts';
import type { View } from '../../turn/view.ts';
import { mayWrite } from './write-guard.ts';

/** The last term in which the data here may have been written; 0 = none is known. */
export function dataTerm({ memory }: View): number {
  const { recordedTerm, writtenUnder } = memory.lead.data;
  return recordedTerm ?? writtenUnder?.term ?? 0;
}

/** Whether the server here is the one that was the primary in that term, or in a later one. A copy of its data is not. */
export function wasPrimarySince(view: View, term: number): boolean {
  const { recordedTerm, writtenUnder } = view.memory.lead.data;
  const isCopy = recordedTerm === null && writtenUnder?.isCopied === true;
  return dataTerm(view) >= term && !isCopy;
}

/** What this member, as the leader, must have in the lease key; null = it fences, or has nothing to fence. */
export function wantedUnfenced(view: View): Unfenced | null {
  const hasServerToFence = standbyClusterOf(view) === null || mayWrite(view);
  return isPaused(view) && hasServerToFence ? { leader: view.self.name, dataTerm: dataTerm(view) } : null;
}

/** Whether the lease key needs no write to say what is wanted. */
export function isUnfencedCurrent(view: View, wanted: Unfenced | null): boolean {
  const stored = unfencedIn(view.consul.keys);
  if (wanted === null || stored === null) return wanted === stored;
  return isRecorded(view) && stored.dataTerm >= wanted.dataTerm && !isWrittenBack(view.consul.keys?.lease ?? null);
}

/** Whether the lease key names this member, and no unanswered write of this member can still replace that version. */
function isRecorded({ consul: { keys }, memory, self }: View): boolean {
  const { own } = memory.lead.lease;
  const isReplacing = own.kind === 'changing' && own.over === keys?.lease?.modifyIndex;
  return unfencedIn(keys)?.leader === self.name && !isReplacing;
}

/** The record also stays true for a running server when Consul loses it, so that maintenance of Consul never stops the server. */
export function hasStoppedFencingAfter(view: View): boolean {
  if (!isPaused(view)) return false;
  const stillRunsUnfenced = view.memory.lead.hasStoppedFencing && mayWrite(view);
  return isRecorded(view) || stillRunsUnfenced;
}

/** Whether the server here keeps running without a lease, and when the agent exits. A guard ends only after the record is stored. */
export function isLeftUnfenced(view: View): boolean {
  return isPaused(view) && view.memory.lead.guard === null;
}

/** A record that was deleted, damaged or undone by a restore still counts, until a leader is seen that is not paused. */
export function unfencedAfter({ consul: { keys }, memory: { lead, restored } }: View): LeadMemory['unfenced'] {
  if (keys === null) return lead.unfenced;
  const record = unfencedIn(keys);
  const leader = keys.members.get(leaderName(keys) ?? '')?.value ?? null;
  if (record !== null) {
    const index = originOf(keys.lease);
    const isOlderThanKnown = index < (lead.unfenced?.index ?? 0);
    if (restored !== null && isOlderThanKnown) return lead.unfenced;
    // Patroni and older agents do not know the record, so they may lead without removing it.
    const wasObsolete = lead.unfenced?.index === index && lead.unfenced.isObsolete;
    // Next to a record that was written back, the leader's keys are those of the snapshot.
    const isLeaderUnknown = leader === null || isWrittenBack(keys.lease);
    const isObsolete = isLeaderUnknown ? wasObsolete : leader.extras?.witness === undefined;
    return { ...record, index, isObsolete };
  }
  const isLost = keys.lease?.value == null || lead.lease.seen.kind === 'uncertain';
  const hasUnpausedLeader = leader?.pause === false;
  return isLost && !hasUnpausedLeader ? lead.unfenced : null;
}

/** The former leader that may still run without a lease; null = none. An older successor leaves the record in place. */
export function unfencedLeader({ consul: { keys }, memory: { lead } }: View): LeadMemory['unfenced'] {
  const { unfenced, lastLeader } = lead;
  if (unfenced === null || unfenced.isObsolete) return null;
  const listed = keys?.terms?.value ?? [];
  const seen = lastLeader === null ? [] : [{ leader: lastLeader.name, term: lastLeader.term }];
  const laterTerms = [...listed, ...seen].filter(({ term }) => term > unfenced.index);
  const isReplaced = laterTerms.some(({ leader }) => leader !== unfenced.leader);
  return isReplaced ? null : unfenced;
}
