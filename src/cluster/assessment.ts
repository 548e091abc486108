import { onceForEach } from '../base/once.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import type { Concern } from './concern.ts';
import { concernsIn } from './concerns.ts';
import { isBlind, type Outlook, outlookOf } from './outlook.ts';
import { type MissingMember, missingMembersIn } from './roster.ts';

/** The states of a monitoring plugin, with its exit codes. */
export const healthCodes = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;

export type ClusterHealth = keyof typeof healthCodes;

/**
 * The state of the cluster. `status`, `list`, `doctor`, the page, the metrics and the Consul check all show this, and judge nothing
 * themselves.
 */
export interface Assessment {
  /** It follows from the concerns alone, and is `ok` only without any. `unknown`: see `isBlind`. */
  readonly health: ClusterHealth;
  readonly outlook: Outlook;
  readonly concerns: readonly Concern[];
  readonly missing: readonly MissingMember[];
}

export const assess = onceForEach((keys: ClusterKeys): Assessment => {
  const concerns = concernsIn(keys);
  const outlook = outlookOf(keys);
  return { health: healthOf(outlook, concerns), outlook, concerns, missing: missingMembersIn(keys) };
});

function healthOf(outlook: Outlook, concerns: readonly Concern[]): ClusterHealth {
  if (isBlind(outlook)) return 'unknown';
  if (concerns.some((concern) => concern.isCritical === true)) return 'critical';
  return concerns.length > 0 ? 'warning' : 'ok';
}

/** The concerns for a report that has the sentence on the next failover. */
export function concernsBesideOutlook({ concerns }: Assessment): readonly Concern[] {
  return concerns.filter(({ isInOutlook }) => isInOutlook !== true);
}

/** The assessment while Consul does not answer. The keys that were read last prove nothing about the present. */
export function unassessed(outlook: Outlook): Assessment {
  return { health: 'unknown', outlook, concerns: [], missing: [] };
}
