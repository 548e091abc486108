import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Interruption } from '../../turn/lead-state.ts';
import type { View } from '../../turn/view.ts';

/** A promotion or a restart normally takes less than this. */
export const briefInterruptionMs = 1_000;

export function interruptionAfter(before: View, { consul: { keys }, memory, nowMs }: View): Interruption | null {
  const interruption = memory.lead.interruption ?? null;
  if (isServed(keys)) return interruption?.endedAtMs === null ? { ...interruption, endedAtMs: nowMs } : interruption;
  return isServed(before.consul.keys) ? { sinceMs: nowMs, endedAtMs: null } : interruption;
}

/** Whether clients have just lost their primary. Work that does not bring it back waits meanwhile. */
export function isJustInterrupted({ memory: { lead }, nowMs }: View): boolean {
  return lead.interruption?.endedAtMs === null && nowMs - lead.interruption.sinceMs < briefInterruptionMs;
}

function isServed(keys: ClusterKeys | null): boolean {
  const leader = keys?.members.get(leaderName(keys) ?? '')?.value;
  return leader?.state === 'running' && leader.role !== 'replica' && leader.isPromoting !== true;
}
