import type { ServingRole } from '../../domain/role-settings.ts';
import type { Role } from '../../domain/server.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import type { View } from '../../turn/view.ts';

export type { ServingRole };

export interface Standing {
  /** Undefined = unknown. The caller decides how recent this must be. */
  readonly server: Role | undefined;
  readonly isLeader: boolean;
}

/** This member's role for its key, its service tag, callbacks and restart conditions. A leader that awaits promotion is a replica. */
export function ownRole(view: View, { server, isLeader }: Standing): ServingRole {
  if (server === 'primary') return 'primary';
  const isStandbyCluster = standbyClusterOf(view) !== null;
  return server === 'standby' && isLeader && isStandbyCluster ? 'standby_leader' : 'replica';
}
