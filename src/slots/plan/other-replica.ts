// Whether the restart for a file copy waits for another replica.
//
// If the scope has other replicas, one of them should serve reads meanwhile. That wait is limited, because a slot that no standby
// has is worse than a minute without replicas. The wait for a standby that could confirm commits is not (`awaited-standbys.ts`).

import { noKeys } from '../../domain/cluster.ts';
import type { Reason } from '../../domain/reason.ts';
import type { View } from '../../turn/view.ts';
import { awaitedStandbys, isRunningReplica, otherStandbys } from '../view/awaited-standbys.ts';

const replicaTimeoutMs = 60_000;

/** Null = the restart need not wait. */
export function withoutOtherReplica(view: View): Reason | null {
  const awaited = awaitedStandbys(view);
  if (awaited.size > 0) return waitFor(awaited);
  if (hasWaitedForReplica(view)) return null;
  const others = otherStandbys(view.consul.keys ?? noKeys, view.self.name);
  const replicas = others.filter(([, { value }]) => value?.role === 'replica');
  if (replicas.some(isRunningReplica)) return null;
  return waitFor(new Map(replicas.map(([name, { value }]) => [name, value?.state ?? 'unknown'])));
}

/** Whether the slots have been missing here for longer than the ordinary restart of another replica takes. */
export function hasWaitedForReplica({ nowMs, memory }: View): boolean {
  return nowMs - memory.missing.sinceMs >= replicaTimeoutMs;
}

function waitFor(states: ReadonlyMap<string, string>): Reason | null {
  return states.size === 0 ? null : { code: 'no_other_replica', states };
}
