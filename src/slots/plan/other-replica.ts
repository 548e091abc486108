// Whether the restart for a file copy waits for another replica.
//
// If the scope has other replicas, one of them should serve reads meanwhile. That wait is limited, because a slot that no standby
// has is worse than a minute without replicas. Stopped commits are worse still. So a standby for which commits wait does not
// restart while the others are away, unless the operator has set `restart: allow`.

import { missingMembersIn } from '../../cluster/roster.ts';
import {
  isListedByHand,
  isSyncStandby,
  leaderHasNoSpare,
  leaderReportsStandbys,
  roleOnPrimary,
} from '../../cluster/sync.ts';
import { type ClusterKeys, type Key, leaderName, type Member, noKeys } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { Reason } from '../../domain/reason.ts';
import type { View } from '../../turn/view.ts';

const replicaTimeoutMs = 60_000;

type NamedKey = readonly [name: string, key: Key<Member>];

/** Null = the restart need not wait. */
export function withoutOtherReplica(view: View, config: DynamicConfig): Reason | null {
  const keys = view.consul.keys ?? noKeys;
  const { name: self } = view.self;
  const others = [...keys.members].filter(([name]) => name !== self && name !== leaderName(keys));
  if (config.failoverSlots.restart === null && mayHoldUpCommits(keys, config, self))
    return withoutOtherStream(keys, others, isListedByHand(keys, self));
  if (view.nowMs - view.memory.missing.sinceMs >= replicaTimeoutMs) return null;
  const replicas = others.filter(([, { value }]) => value?.role === 'replica');
  if (replicas.some(isRunningReplica)) return null;
  return waitFor(new Map(replicas.map(([name, { value }]) => [name, value?.state ?? 'unknown'])));
}

function mayHoldUpCommits(keys: ClusterKeys, { lead }: DynamicConfig, name: string): boolean {
  if (!leaderReportsStandbys(keys)) return true;
  return isListedByHand(keys, name) || (lead.synchronousModeStrict && isSyncStandby(keys, name));
}

/** A standby that is back confirms commits only once it has caught up. `hasRoles`: the leader reports which ones have. */
function withoutOtherStream(keys: ClusterKeys, others: readonly NamedKey[], hasRoles: boolean): Reason | null {
  const isBack = ([name, { value }]: NamedKey): boolean => {
    if (value?.tags.nostream === true) return true;
    const isDirect = value?.extras?.upstream === leaderName(keys);
    if (isDirect && hasRoles) return roleOnPrimary(keys, name) !== undefined;
    // A leader in strict mode reports only whether it could choose another standby. It never chooses one with `nosync`.
    if (isDirect && !value.tags.nosync && leaderHasNoSpare(keys)) return false;
    return value?.replicationState === 'streaming';
  };
  if (others.filter(isRunningReplica).some(isBack)) return null;
  const stateOf = (other: NamedKey): string =>
    isRunningReplica(other) ? 'behind' : (other[1].value?.state ?? 'unknown');
  const states = new Map(others.map((other) => [other[0], stateOf(other)]));
  for (const { name } of missingMembersIn(keys)) states.set(name, 'missing');
  return waitFor(states);
}

function isRunningReplica([, { session, value }]: NamedKey): boolean {
  return session !== null && value?.role === 'replica' && value.state === 'running';
}

function waitFor(states: ReadonlyMap<string, string>): Reason | null {
  return states.size === 0 ? null : { code: 'no_other_replica', states };
}
