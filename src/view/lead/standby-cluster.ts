import type { StandbyClusterConfig } from '../../domain/config.ts';
import { configOf } from '../select.ts';
import type { View } from '../view.ts';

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
  return view.self.ha === 'manage' && standbyClusterOf(view)?.followSlots === true;
}
