import { onceForEach } from '../base/once.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { type NewerFormat, NewerFormatError } from '../domain/stored-format.ts';

/** The keys that have a newer format than this release supports. */
export const newerKeysIn = onceForEach((keys: ClusterKeys | null): readonly NewerFormat[] => {
  if (keys === null) return [];
  const versioned = [
    keys.status,
    keys.slotHistory,
    keys.roster,
    keys.leaderHistory,
    keys.terms,
    keys.removals,
    keys.slotRequests,
    keys.configStatus,
    ...keys.members.values(),
  ];
  return versioned.flatMap((key) => key?.newer ?? []);
});

/** Throws NewerFormatError if there is such a key. For commands that replace or delete a cluster's keys. */
export function refuseNewerKeys(keys: ClusterKeys): void {
  const [newer] = newerKeysIn(keys);
  if (newer !== undefined) throw new NewerFormatError(newer);
}
