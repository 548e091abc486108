import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';

/**
 * The members that have stopped confirming the leader's WAL, and those that stream through them, each with the bytes that it
 * lacks. Their own keys can say `streaming` until `wal_receiver_timeout`.
 */
export function silentStandbysIn(keys: ClusterKeys): ReadonlyMap<string, bigint> {
  const silent = new Map(keys.members.get(leaderName(keys) ?? '')?.value?.extras?.silentStandbys);
  // The loop also visits the entries that it adds.
  for (const [upstream, bytes] of silent)
    for (const [name, { value }] of keys.members)
      if (value?.extras?.upstream === upstream && !silent.has(name)) silent.set(name, bytes);
  return silent;
}

/** How a member gets its WAL, unless the leader contradicts it; null = it gets none, or that is unknown. */
export function replicationStateIn(keys: ClusterKeys, name: string): string | null {
  const state = keys.members.get(name)?.value?.replicationState ?? null;
  return state === 'streaming' && silentStandbysIn(keys).has(name) ? null : state;
}

/** Whether the upstream shows this member's slot as unused. A WAL receiver that hangs still says `streaming` then. */
export function isSlotUnused({ members }: ClusterKeys, { extras }: Member): boolean {
  const upstream = members.get(extras?.upstream ?? '')?.value;
  return upstream?.extras?.physical.get(extras?.primarySlotName ?? '')?.active === false;
}

/** Whether the role of this member's agent may not see the WAL receiver. The agent reports that as a problem. */
export function hidesStream({ extras }: Member): boolean {
  return extras?.problems.includes('privilege_monitor') === true;
}
