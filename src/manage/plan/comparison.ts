import { leaderName } from '../../domain/cluster.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { doubtOf, doubtOfLeader, foundAtLeader } from './history-relation.ts';
import { leaderSource } from './source.ts';

/**
 * Compares the data here with the leader's WAL. This happens before a server starts, if there is a doubt, and once per leader and
 * run of a standby. Nothing else shows what happened to the data while no agent was running.
 */
export function planComparison(view: View): readonly Intent[] {
  const { keys, contact } = view.consul;
  if (keys === null || contact.kind !== 'good' || standbyClusterOf(view) !== null) return [];
  const source = leaderName(keys) === view.self.name ? null : leaderSource(view);
  if (source === null || foundAtLeader(view) !== null) return [];
  const { disk, trouble } = view.local;
  const look = freshLook(view.local);
  const isDue =
    look === null
      ? trouble === 'not_running' &&
        disk?.kind === 'cluster' &&
        (doubtOf(view, disk) ?? doubtOfLeader(view, disk)) !== null
      : look.role === 'standby';
  return isDue ? [act({ kind: 'compare_wal', ...source })] : [];
}
