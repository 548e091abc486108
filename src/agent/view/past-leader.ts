// A standby that has replayed more WAL than its primary has written.
//
// Two promotions can yield the same timeline number, so the timelines do not show that such a standby has diverged. Its position
// would then make it the best one to promote, although it lacks every commit of the primary.
//
// A sound standby is ahead of `status` too, because that is published with a delay, and a primary that dies never publishes its
// last position. So the evidence is that the leader goes on writing, and stays below a standby that does not move.

import { currentStatus } from '../../cluster/members.ts';
import { freshLook } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';

/** More new positions, over a longer time, than can be under way when a primary fails. */
const provingWrites = 3;
const provingMs = 15_000;

export function rememberPastLeader(before: View, view: View): View {
  const pastLeader = pastLeaderAfter(before, view);
  return pastLeader === view.memory.pastLeader ? view : { ...view, memory: { ...view.memory, pastLeader } };
}

/** The result also holds without a leader, when an operator chooses the standby to promote. */
export function isPastLeader({ pastLeader }: Memory): boolean {
  if (pastLeader === null) return false;
  return pastLeader.writes >= provingWrites && pastLeader.lastAtMs - pastLeader.sinceMs >= provingMs;
}

function pastLeaderAfter(before: View, view: View): Memory['pastLeader'] {
  const look = freshLook(view.local);
  const { pastLeader } = view.memory;
  if (look === null) return pastLeader;
  const at = look.role === 'standby' ? look.replayedLsn : null;
  const known = pastLeader?.at === at ? pastLeader : null;
  const status = currentStatus(view.consul.keys);
  if (at === null || status?.extras?.timeline !== look.timeline) return known;
  const hasWritten = status.optime > (currentStatus(before.consul.keys)?.optime ?? status.optime);
  if (!hasWritten || status.optime >= at) return known;
  return { at, sinceMs: known?.sinceMs ?? view.nowMs, lastAtMs: view.nowMs, writes: (known?.writes ?? 0) + 1 };
}
