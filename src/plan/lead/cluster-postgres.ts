import type { ClusterPostgresConfig } from '../../domain/config.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { View } from '../../view/view.ts';

/** The `postgresql` section that applies to this server: the agent's file overrules the cluster's configuration. */
export function clusterPostgresOf({ self }: View, config: DynamicConfig): ClusterPostgresConfig {
  const cluster = config.lead.postgresql;
  const own = self.managed;
  return {
    ...cluster,
    hba: own?.hba ?? cluster.hba,
    ident: own?.ident ?? cluster.ident,
    useSlots: own?.useSlots ?? cluster.useSlots,
    usePgRewind: own?.usePgRewind ?? cluster.usePgRewind,
    removeDataOnRewindFailure: own?.removeDataOnRewindFailure ?? cluster.removeDataOnRewindFailure,
    removeDataOnDivergedTimelines: own?.removeDataOnDivergedTimelines ?? cluster.removeDataOnDivergedTimelines,
  };
}
