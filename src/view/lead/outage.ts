import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Outage, View } from '../view.ts';

/** A promotion or a restart normally takes less than this. */
export const briefOutageMs = 1_000;

export function outageAfter(before: View, { consul: { keys }, memory, nowMs }: View): Outage | null {
  const outage = memory.lead.outage ?? null;
  if (isServed(keys)) return outage?.endedAtMs === null ? { ...outage, endedAtMs: nowMs } : outage;
  return isServed(before.consul.keys) ? { sinceMs: nowMs, endedAtMs: null } : outage;
}

/** Whether clients have just lost their primary. Work that does not bring it back waits meanwhile. */
export function isOutageNew({ memory: { lead }, nowMs }: View): boolean {
  return lead.outage?.endedAtMs === null && nowMs - lead.outage.sinceMs < briefOutageMs;
}

function isServed(keys: ClusterKeys | null): boolean {
  const leader = keys?.members.get(leaderName(keys) ?? '')?.value;
  return leader?.state === 'running' && leader.role !== 'replica' && leader.isPromoting !== true;
}
