import { syncSays } from '../../src/cluster/sync.ts';
import type { SyncState } from '../../src/domain/lead.ts';
import type { View } from '../../src/turn/view.ts';
import { actionsOf } from './situations.ts';

/** The promise that the plan writes to the key `sync`, without the listed data; undefined = the promise stays. */
export function newPromise(view: View): SyncState | undefined {
  const [action] = actionsOf(view, 'publish_sync');
  if (action === undefined || (!action.settles && syncSays(view.consul.keys, action.sync))) return undefined;
  const { leader, standbys, quorum } = action.sync;
  return { leader, standbys, ...(quorum === undefined ? {} : { quorum }) };
}
