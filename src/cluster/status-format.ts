import type { ClusterKeys, StatusExtras } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import { missingMembersIn } from './roster.ts';

/** Up to this many logical slots, `status` is small enough in the version that every release reads. */
export const mostInFirstFormat = 100;

/** What version 1 needs for a logical slot besides its names, and what a transaction has room for beside the rest of `status`. */
const bytesPerSlot = 200;
const mostBytes = 350 * 1024;

/**
 * Whether the leader writes `status` in format version 2. Commands and scripts on other hosts may read only version 1, so that takes
 * a request, or more slots than version 1 has room for. Every member must be known to read it, and a missing one may return with an
 * older release. A single member has nobody to save work for.
 */
export function isCompactStatusWanted(
  keys: ClusterKeys | null,
  config: DynamicConfig | null,
  logical: StatusExtras['logical'],
): boolean {
  if (logical.size <= mostInFirstFormat || keys === null || keys.members.size < 2) return false;
  if (config?.compactStatus !== true && firstFormatBytes(logical) <= mostBytes) return false;
  const areReaders = [...keys.members.values()].every(({ value }) => (value?.extras?.readsStatusFormat ?? 1) >= 2);
  return areReaders && keys.roster?.value != null && missingMembersIn(keys).length === 0;
}

function firstFormatBytes(logical: StatusExtras['logical']): number {
  let bytes = 0;
  // The name is also in Patroni's list of positions.
  for (const [name, { database, plugin }] of logical)
    bytes += bytesPerSlot + 2 * name.length + database.length + plugin.length;
  return bytes;
}
