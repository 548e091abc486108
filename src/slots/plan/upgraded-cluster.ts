// `pg_upgrade` creates a cluster with a new system identifier. Where others run it, the scope passes to that cluster on evidence
// that it continues the old one. The key `status` stays, so slots that the upgrade has not kept are reported as lost.

import { leaderName } from '../../domain/cluster.ts';
import { hasReached } from '../../domain/lsn.ts';
import { majorOf } from '../../domain/version.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** Whether this primary's cluster has replaced the one that the key `initialize` names. */
export function succeedsScope(view: View): boolean {
  const look = freshLook(view.local);
  const { keys } = view.consul;
  const { name, connUrl } = view.self;
  const former = keys?.initialize?.value ?? '';
  if (keys === null || look?.role !== 'primary' || former === '' || former === look.systemIdentifier) return false;
  if ((leaderName(keys) ?? name) !== name) return false;
  if (keys.patroniIdentifier !== undefined) return keys.patroniIdentifier === look.systemIdentifier;
  // A name alone could be another cluster's. An upgrade also keeps the address, and continues the WAL.
  const last = keys.leaderHistory?.value?.at(-1);
  const isSameServer = last?.leader === name && keys.roster?.value?.get(name)?.connUrl === connUrl;
  const reached = keys.status?.value?.optime;
  const isContinued = reached !== undefined && hasReached(look.currentLsn, reached);
  return isSameServer && isContinued && last.systemIdentifier === former && last.major < majorOf(look.versionNum);
}
