import { synchronyIn, syncSays } from '../../cluster/sync.ts';
import type { Bid } from '../../domain/lead.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { configOf, dueRequest, freshLook } from '../../turn/select.ts';
import { leasedTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { mayWrite } from '../view/write-guard.ts';

/**
 * Whether a bid after a switchover lacks WAL that the former leader has published, and that leader is still there. A planned
 * operation must lose no commit, whatever `maximum_lag_on_failover` allows.
 */
export function missedShutdown(view: View, { position, isProvisional }: Bid): boolean {
  const { keys } = view.consul;
  const isFormerHere = keys?.members.get(dueRequest(view)?.leader ?? '')?.session != null;
  const mayLose = standbyClusterOf(view) === null && synchronyIn(keys, configOf(view)).kind === 'off';
  const published = view.memory.lastStatus?.optime;
  const lacksWal = published !== undefined && position < published;
  return isFormerHere && mayLose && !isProvisional && lacksWal;
}

/** Whether every other member has declared, in this election, that it will not take over. */
export function haveAllDeclined(view: View): boolean {
  return [...(view.consul.keys?.members ?? [])].every(([name, { session, value }]) => {
    if (name === view.self.name || session === null) return true;
    const bid = value?.extras?.bid ?? null;
    if (bid === null || bid.isProvisional || bid.after < (view.memory.lead.vacant?.after ?? 0)) return false;
    return bid.unfit !== null || missedShutdown(view, bid);
  });
}

/**
 * Restores the key `sync` after a failed promotion, if it names this member alone: nobody else could ever be elected. The former
 * list is still true if the server has never left recovery, even if it has crashed.
 */
export function planSyncRestore(view: View, session: string): readonly Intent[] {
  const { replacedSync } = view.memory.lead;
  const { keys } = view.consul;
  if (replacedSync?.term !== leasedTerm(view) || mayWrite(view)) return [];
  if ((freshLook(view.local) ?? view.local.disk) === null) return [];
  if (!syncSays(keys, { leader: view.self.name, standbys: [] })) return [];
  const index = keys?.sync?.modifyIndex ?? 0;
  return [act({ kind: 'publish_sync', session, sync: replacedSync.state, index, settles: false })];
}
