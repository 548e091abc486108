import type { ClusterPostgresConfig, DynamicConfig } from '../../domain/config.ts';
import type { ManagedSelf } from '../../domain/managed.ts';
import type { ServingRole } from '../../domain/role-settings.ts';
import { answeringServer } from '../../turn/health.ts';
import { holdsLeader } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { isInitializing } from './upstream.ts';

/** The `postgresql` section that applies to this server in its present role. */
export function clusterPostgresOf(view: View, config: DynamicConfig): ClusterPostgresConfig {
  return effectivePostgres(view.self.managed, config.lead.postgresql, configuredRole(view, config));
}

/**
 * Combines the agent's file with the cluster configuration, as Patroni does. The file overrides the same key of the cluster, and a
 * key for the role then overrides the general one, wherever either is set. Only `parameters` is merged by name.
 */
export function effectivePostgres(
  own: ManagedSelf | null,
  cluster: ClusterPostgresConfig,
  role: ServingRole,
): ClusterPostgresConfig {
  const [ownOfRole, ofRole] = [own?.byRole?.[role], cluster.byRole?.[role]];
  return {
    ...cluster,
    parameters: { ...cluster.parameters, ...own?.parameters, ...(ownOfRole?.parameters ?? ofRole?.parameters) },
    hba: ownOfRole?.hba ?? ofRole?.hba ?? own?.hba ?? cluster.hba,
    ident: ownOfRole?.ident ?? ofRole?.ident ?? own?.ident ?? cluster.ident,
    useSlots: own?.useSlots ?? cluster.useSlots,
    usePgRewind: own?.usePgRewind ?? cluster.usePgRewind,
    removeDataOnRewindFailure: own?.removeDataOnRewindFailure ?? cluster.removeDataOnRewindFailure,
    removeDataOnDivergedTimelines: own?.removeDataOnDivergedTimelines ?? cluster.removeDataOnDivergedTimelines,
  };
}

/** The role whose settings apply. A server that is about to be bootstrapped, started or promoted to lead already has the leader's. */
function configuredRole(view: View, config: DynamicConfig): ServingRole {
  if (answeringServer(view.local)?.role === 'primary') return 'primary';
  if (config.lead.standbyCluster !== null) return holdsLeader(view) ? 'standby_leader' : 'replica';
  return leadingTerm(view) !== null || isInitializing(view) ? 'primary' : 'replica';
}
