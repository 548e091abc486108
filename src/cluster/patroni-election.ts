import { onceForEach } from '../base/once.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { parseConfigDocument } from '../domain/config-document.ts';
import { defaultConfig } from '../domain/default-config.ts';
import type { Reason } from '../domain/reason.ts';
import { mayLackCommits } from './sync.ts';

export function isBesidePatroni({ patroniCandidates }: ClusterKeys): boolean {
  return patroniCandidates !== undefined;
}

/**
 * Why Patroni would not promote this standby by itself; null = no obstacle is known. `lacks`: the bytes that it lacks of the
 * primary's WAL, if that is known.
 */
export function patroniRefuses(keys: ClusterKeys, name: string, lacks: bigint | null): Reason | null {
  if (!isBesidePatroni(keys) || keys.configText === null) return null;
  // Patroni empties the key `sync` when its synchronous mode is off.
  const unlisted = mayLackCommits(keys, null, patroniNameOf(keys, name));
  if (unlisted?.code === 'not_synchronous' && !usesQuorum(keys)) return unlisted;
  const allowed = maximumLagIn(keys);
  return lacks !== null && lacks > allowed ? { code: 'lags', bytes: lacks, allowed } : null;
}

/** `maximum_lag_on_failover` as Patroni reads it. It comes from the text, because only a managing agent decodes such settings. */
export const maximumLagIn = onceForEach((keys: ClusterKeys | null): number => {
  const written = parseConfigDocument(keys?.configText ?? null)?.['maximum_lag_on_failover'];
  const bytes = typeof written === 'string' && written.trim() !== '' ? Number(written) : written;
  return typeof bytes === 'number' && Number.isFinite(bytes)
    ? Math.round(bytes)
    : defaultConfig.lead.maximumLagOnFailoverBytes;
});

/** With quorum commit, an unlisted standby can win the votes of the listed ones. */
function usesQuorum({ configText }: ClusterKeys): boolean {
  const mode = parseConfigDocument(configText)?.['synchronous_mode'];
  return typeof mode === 'string' && mode.toLowerCase() === 'quorum';
}

/** An agent need not have the name of its Patroni. */
export function patroniNameOf({ members, patroniCandidates }: ClusterKeys, name: string): string {
  const connUrl = members.get(name)?.value?.connUrl ?? null;
  if (connUrl === null || patroniCandidates?.has(name) === true) return name;
  return [...(patroniCandidates ?? [])].find(([, url]) => url === connUrl)?.[0] ?? name;
}
