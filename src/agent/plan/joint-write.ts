import { syncSays } from '../../cluster/sync.ts';
import { laneOf } from '../../domain/action-table.ts';
import type { Action, ActionOf } from '../../domain/action.ts';
import { needsRewrite } from '../../turn/snapshot-restore.ts';
import type { View } from '../../turn/view.ts';

/**
 * Puts new positions in the key `sync` into the transaction that writes `status` (C2.3). Both follow from the same poll, and each
 * transaction costs every agent a read and a turn. After a failure they are written apart, so that neither blocks the other.
 */
export function withJointWrite(view: View, actions: readonly Action[]): readonly Action[] {
  const [first, second] = actions.filter((action) => laneOf(action) === 'consul:leader');
  if (first?.kind !== 'publish_sync' || second?.kind !== 'publish_status') return actions;
  if (view.failures.has(first.kind) || view.failures.has(second.kind) || !keepsPromise(view, first)) return actions;
  const joint: Action = { ...second, listed: { sync: first.sync, index: first.index } };
  return actions.flatMap((action) => (action === first ? [] : action === second ? joint : action));
}

/** Whether the write names the same members as the version that it replaces. Then it need not be remembered if it gets no answer. */
function keepsPromise(view: View, { sync, settles }: ActionOf<'publish_sync'>): boolean {
  const isSettled = !settles && view.memory.lead.syncAttempted === null && !needsRewrite(view, 'sync');
  return isSettled && syncSays(view.consul.keys, sync);
}
