// A paused leader stops fencing only after the lease key says so, and is then not replaced on a timeout (L10).

import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Unfenced } from '../../domain/lease.ts';
import { isPaused } from '../select.ts';
import type { View } from '../view.ts';
import { mayWrite } from './lease.ts';
import { standbyClusterOf } from './standby-cluster.ts';

function unfencedIn(keys: ClusterKeys | null): Unfenced | null {
  const record = keys?.lease?.value;
  return record?.state === 'basic' ? (record.unfenced ?? null) : null;
}

/** The last term in which the data here may have been written; 0 = none is known. */
function dataTerm({ memory }: View): number {
  const { recordedTerm, writtenUnder } = memory.lead.data;
  return recordedTerm ?? writtenUnder?.term ?? 0;
}

/** What this member, as the leader, must have in the lease key; null = it fences, or has nothing to fence. */
export function wantedUnfenced(view: View): Unfenced | null {
  const isWritten = standbyClusterOf(view) === null || mayWrite(view);
  return isPaused(view) && isWritten ? { leader: view.self.name, dataTerm: dataTerm(view) } : null;
}

/** Whether the lease key needs no write to say what is wanted. */
export function isUnfencedCurrent(view: View, wanted: Unfenced | null): boolean {
  const stored = unfencedIn(view.consul.keys);
  if (wanted === null || stored === null) return wanted === stored;
  return isRecorded(view) && stored.dataTerm >= wanted.dataTerm;
}

/** Whether the lease key names this member, and no unanswered write of this member can still replace that version. */
function isRecorded({ consul: { keys }, memory, self }: View): boolean {
  const { own } = memory.lead.lease;
  const isReplacing = own.kind === 'changing' && own.over === keys?.lease?.modifyIndex;
  return unfencedIn(keys)?.leader === self.name && !isReplacing;
}
