import type { ClusterKeys } from '../domain/cluster.ts';
import type { Reason } from '../domain/reason.ts';
import { configIn } from './config.ts';
import { mayLackCommits } from './sync.ts';

export function isBesidePatroni({ patroniCandidates }: ClusterKeys): boolean {
  return patroniCandidates !== undefined;
}

/**
 * Why Patroni would not promote this standby by itself; null = no obstacle is known. `lacks`: the bytes that it lacks of the
 * primary's WAL, if that is known.
 */
export function patroniRefuses(keys: ClusterKeys, name: string, lacks: bigint | null): Reason | null {
  const config = configIn(keys);
  if (!isBesidePatroni(keys) || config === null) return null;
  const unlisted = mayLackCommits(keys, config, patroniNameOf(keys, name));
  if (unlisted?.code === 'not_synchronous') return unlisted;
  const allowed = config.lead.maximumLagOnFailoverBytes;
  return lacks !== null && lacks > allowed ? { code: 'lags', bytes: lacks, allowed } : null;
}

/** An agent need not have the name of its Patroni. */
function patroniNameOf({ members, patroniCandidates }: ClusterKeys, name: string): string {
  const connUrl = members.get(name)?.value?.connUrl ?? null;
  if (connUrl === null || patroniCandidates?.has(name) === true) return name;
  return [...(patroniCandidates ?? [])].find(([, url]) => url === connUrl)?.[0] ?? name;
}
