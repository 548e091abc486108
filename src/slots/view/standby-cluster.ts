import type { StandbyClusterConfig } from '../../domain/config.ts';
import type { Upstream } from '../../domain/lead.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * The remote primary, if this is a standby cluster: its leader streams from there, and no member is promoted. Before Consul has a
 * configuration, the bootstrap section of the agent's file counts. Also null while the configuration is unknown: then no member is
 * promoted either.
 */
export function standbyClusterOf(view: View): StandbyClusterConfig | null {
  return configOf(view)?.lead.standbyCluster ?? null;
}

/** Whether this standby cluster keeps copies of the remote primary's logical slots. */
export function followsRemoteSlots(view: View): boolean {
  return mandateOf(view.self).choosesUpstream && standbyClusterOf(view)?.followSlots === true;
}

/** Used for the remote primary where a member's name is expected. */
export const remoteName = 'standby_cluster';

/** The remote primary of a standby cluster; null = this is no standby cluster, or it restores from an archive only. */
export function remoteUpstream(view: View): Upstream | null {
  const remote = standbyClusterOf(view);
  if (remote === null || (remote.host === null && remote.port === null)) return null;
  return {
    member: remoteName,
    host: remote.host ?? 'localhost',
    port: remote.port ?? 5432,
    ...(remote.alternatives === undefined ? {} : { alternatives: remote.alternatives }),
    slot: remote.primarySlotName,
  };
}
