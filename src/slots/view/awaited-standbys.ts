// The standbys for which the restart of a file copy waits, because they could confirm commits in place of this one.
//
// The wait has no limit, since stopped commits are worse than a slot that this standby lacks. `restart: allow` turns it off.

import { missingMembersIn } from '../../cluster/roster.ts';
import {
  isListedByHand,
  isSyncStandby,
  leaderHasNoSpare,
  leaderReportsStandbys,
  roleOnPrimary,
} from '../../cluster/sync.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

export type NamedKey = readonly [name: string, key: Key<Member>];

/** The state of each by its name; empty = the restart waits for none. */
export function awaitedStandbys(view: View): ReadonlyMap<string, string> {
  const config = configOf(view);
  const { keys } = view.consul;
  const { name: self } = view.self;
  if (config?.failoverSlots.restart !== null || keys === null || !mayHoldUpCommits(keys, config, self))
    return new Map();
  const candidates = otherStandbys(keys, self).filter((other) => mayConfirmCommits(keys, config, other));
  const away = candidates.filter((other) => !isBack(keys, self, other));
  if (away.length < candidates.length && !leaderHasNoSpare(keys)) return new Map();
  const states = new Map(away.map((other) => [other[0], stateOf(other)]));
  for (const { name } of missingMembersIn(keys)) states.set(name, 'missing');
  return states;
}

export function otherStandbys(keys: ClusterKeys, self: string): readonly NamedKey[] {
  return [...keys.members].filter(([name]) => name !== self && name !== leaderName(keys));
}

export function isRunningReplica([, { session, value }]: NamedKey): boolean {
  return session !== null && value?.role === 'replica' && value.state === 'running';
}

function mayHoldUpCommits(keys: ClusterKeys, { lead }: DynamicConfig, name: string): boolean {
  // No member can replace a standby that leads, and its key says `restarting` during its own copy.
  if (leaderName(keys) === name) return false;
  if (!leaderReportsStandbys(keys)) return true;
  return isListedByHand(keys, name) || (lead.synchronousModeStrict && isSyncStandby(keys, name));
}

/** False only if its tags, its upstream or a list that is kept by hand rule that out. */
function mayConfirmCommits(keys: ClusterKeys, { lead }: DynamicConfig, other: NamedKey): boolean {
  const [name, { value }] = other;
  if (value === null) return true;
  const upstream = value.extras?.upstream ?? leaderName(keys);
  const isCascade = value.replicationState === 'streaming' && upstream !== leaderName(keys);
  if (isCascade || value.tags.nostream) return false;
  if (lead.synchronousMode) return !value.tags.nosync;
  // A potential standby is reported as asynchronous too, but it is a spare unless it is away.
  return roleOnPrimary(keys, name) !== 'async' || !leaderHasNoSpare(keys) || !isRunningReplica(other);
}

/** A standby that streams confirms commits only once it has caught up, which only the leader knows. */
function isBack(keys: ClusterKeys, self: string, other: NamedKey): boolean {
  const [name, { value }] = other;
  if (!isRunningReplica(other)) return false;
  const isStreaming = value?.replicationState === 'streaming';
  if (value?.extras?.upstream !== leaderName(keys)) return isStreaming;
  return isListedByHand(keys, self) ? roleOnPrimary(keys, name) !== undefined : isStreaming && !leaderHasNoSpare(keys);
}

function stateOf(other: NamedKey): string {
  return isRunningReplica(other) ? 'behind' : (other[1].value?.state ?? 'unknown');
}
