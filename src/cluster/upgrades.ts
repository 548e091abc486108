import type { ClusterKeys, SlotHistoryEntry } from '../domain/cluster.ts';

/**
 * When the scope passed to its present cluster, in wall-clock time; -Infinity = it is not known to have had another one. A major
 * upgrade creates a new cluster, whose timelines begin at 1 again.
 */
export function clusterBeganAt(keys: ClusterKeys | null): number {
  const tenures = keys?.leaderHistory?.value ?? [];
  const present = keys?.initialize?.value;
  const first = tenures.findIndex(({ systemIdentifier }) => systemIdentifier === present);
  return first > 0 ? (tenures[first]?.sinceWallMs ?? -Infinity) : -Infinity;
}

/** The entries whose timelines are those of the present cluster. A clock that is behind its beginning tells nothing. */
export function ofPresentCluster(
  entries: readonly SlotHistoryEntry[],
  keys: ClusterKeys | null,
  nowWallMs: number,
): readonly SlotHistoryEntry[] {
  const beganAtMs = clusterBeganAt(keys);
  if (beganAtMs === -Infinity || beganAtMs > nowWallMs) return entries;
  return entries.filter(({ timestamp }) => !(Date.parse(timestamp) < beganAtMs));
}
