import type { Removals } from '../domain/slot-drop.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { NewerFormatError } from '../domain/stored-format.ts';
import { encodeRemovals } from './codec/slot-drops.ts';
import type { TxnOperation } from './port.ts';

/** What a transaction that writes the configuration adds for these removals. Without any, that write cancels the old ones. */
export function removalOperations(key: string, keys: ClusterKeys, removals: Removals): readonly TxnOperation[] {
  if (removals.size === 0) return [];
  if (keys.removals?.newer !== undefined) throw new NewerFormatError(keys.removals.newer);
  return [{ verb: 'cas', key, value: encodeRemovals(removals, keys.index), index: keys.removals?.modifyIndex ?? 0 }];
}
