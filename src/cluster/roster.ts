import type { ClusterKeys } from '../domain/cluster.ts';
import type { Roster, RosterEntry } from '../domain/records.ts';

export interface MissingMember extends RosterEntry {
  readonly name: string;
}

/** Members whose names change with every start must not fill the key. The longest missing ones are dropped first. */
const mostMissing = 100;

/** The members of the roster that have no member key, by name. A member that was renamed, and kept its address, is not missing. */
export function missingMembersIn({ roster, members }: ClusterKeys): readonly MissingMember[] {
  const addresses = new Set([...members.values()].flatMap(({ value }) => value?.connUrl ?? []));
  return [...(roster?.value ?? [])]
    .filter(([name, { connUrl }]) => !members.has(name) && (connUrl === null || !addresses.has(connUrl)))
    .map(([name, entry]) => ({ name, ...entry }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The roster as it should be. `lastSeen`: when this agent last saw the keys that have since disappeared. */
export function wantedRoster(keys: ClusterKeys, lastSeen: ReadonlyMap<string, number>): Roster {
  const missing = missingMembersIn(keys)
    .map((entry) => ({ ...entry, lastSeenWallMs: entry.lastSeenWallMs ?? lastSeen.get(entry.name) ?? null }))
    .sort((a, b) => (b.lastSeenWallMs ?? 0) - (a.lastSeenWallMs ?? 0))
    .slice(0, mostMissing);
  const roster = new Map<string, RosterEntry>(missing.map(({ name, ...entry }) => [name, entry]));
  for (const [name, { session, value }] of keys.members) {
    const known = keys.roster?.value?.get(name);
    // A key without a session was not written by a running agent.
    if (session !== null && value !== null) roster.set(name, { connUrl: value.connUrl, lastSeenWallMs: null });
    else if (known !== undefined) roster.set(name, known);
  }
  return roster;
}
