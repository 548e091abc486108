import { onceForEach } from '../base/once.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { type Concern, concernsIn } from './concerns.ts';
import { alarmOf, type Outlook, outlookOf } from './outlook.ts';
import { type MissingMember, missingMembersIn } from './roster.ts';

/** The states of a monitoring plugin, with its exit codes. */
export const healthCodes = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;

export type ClusterHealth = keyof typeof healthCodes;

/** The state of the cluster. `status`, `status --check`, `list`, the page and the metrics all show this, and judge nothing themselves. */
export interface Assessment {
  /** `critical` as in `alarmOf`. `warning`: anything else is wrong. `unknown`: Consul does not answer. */
  readonly health: ClusterHealth;
  readonly outlook: Outlook;
  readonly concerns: readonly Concern[];
  readonly missing: readonly MissingMember[];
}

export const assess = onceForEach((keys: ClusterKeys): Assessment => {
  const outlook = outlookOf(keys);
  const concerns = concernsIn(keys);
  const alarm = alarmOf(outlook, keys);
  const health = alarm === 'ok' && concerns.length > 0 ? 'warning' : alarm;
  return { health, outlook, concerns, missing: missingMembersIn(keys) };
});

/** The assessment while Consul does not answer. The keys that were read last prove nothing about the present. */
export function unassessed(outlook: Outlook): Assessment {
  return { health: 'unknown', outlook, concerns: [], missing: [] };
}
