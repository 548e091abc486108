import type { ClusterKeys } from '../domain/cluster.ts';
import { missingMembersIn } from './roster.ts';

/** Up to this many logical slots, `status` is small enough in the version that every release reads. */
export const mostInFirstFormat = 100;

/**
 * Whether the leader writes `status` in format version 2. Every member must be known to read it, and a missing one may return
 * with an older release. A single member has nobody to save work for.
 */
export function isCompactStatusWanted(keys: ClusterKeys | null, logicalSlots: number): boolean {
  if (logicalSlots <= mostInFirstFormat || keys === null || keys.members.size < 2) return false;
  const areReaders = [...keys.members.values()].every(({ value }) => (value?.extras?.readsStatusFormat ?? 1) >= 2);
  return areReaders && keys.roster?.value != null && missingMembersIn(keys).length === 0;
}
