import { isTaggedOut } from '../../cluster/candidates.ts';
import { compareData } from '../../cluster/election.ts';
import { synchronyIn } from '../../cluster/sync.ts';
import type { Member } from '../../domain/cluster.ts';
import type { Bid } from '../../domain/lead.ts';
import { configOf, freshLook, isPaused } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** Whether this run of the server has streamed. If not, it may lack any amount of WAL. */
export function hasStreamed({ memory, local }: View): boolean {
  return memory.lead.streamedRun === freshLook(local)?.startedAtWallMs;
}

/**
 * The live members that could lead and have, or may have, more WAL than this one; sorted. Overtaking one would lose commits, so
 * they get much longer than a turn (L3).
 */
export function mayHaveMoreData(view: View, own: Bid): readonly string[] {
  return [...(view.consul.keys?.members ?? [])]
    .filter(([name, { session }]) => name !== view.self.name && session !== null)
    .filter(([, { value }]) => value !== null && mayHaveMore(view, value, own))
    .map(([name]) => name)
    .sort();
}

function mayHaveMore(view: View, member: Member, own: Bid): boolean {
  const { extras, state } = member;
  if (extras === null || extras.observes === true || isTaggedOut(member.tags)) return false;
  const bid = extras.bid !== null && extras.bid.after >= own.after ? extras.bid : null;
  // A member that has yet to read of the resume is about to become eligible.
  const isResuming = bid?.unfitCode === 'paused' && !isPaused(view);
  const hasEligibleBid = bid?.unfit === null;
  const hasFinalBid = hasEligibleBid && !bid.isProvisional;
  if (isResuming || hasFinalBid) return compareData(bid, own) > 0;
  // An eligible member has every acknowledged commit, so a guess does not justify the wait.
  if (synchronyIn(view.consul.keys, configOf(view)).kind !== 'off') return false;
  const isStarting = state === 'starting' || state === 'restarting';
  const isEligibleStandby = member.role === 'replica' && (bid ?? extras.candidacy)?.unfit === null;
  if (!isStarting && !isEligibleStandby) return false;
  if (!hasStreamed(view)) return true;
  const inMemberKey = { timeline: member.timeline ?? own.timeline, position: member.xlogLocation ?? 0n };
  return compareData(hasEligibleBid ? bid : inMemberKey, own) > 0;
}
