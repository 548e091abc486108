// A slot that the primary has lost is not lost for its consumer while a standby has a usable copy (S4.6).

import type { ClusterKeys, Member } from '../domain/cluster.ts';
import { isOnLastCopy } from '../domain/slot.ts';
import { lastSlotsOf } from './slot-table.ts';

export function hasLastCopy(keys: ClusterKeys, member: Member, slot: string): boolean {
  const found = (lastSlotsOf(keys, member) ?? member.slots).get(slot);
  return found !== undefined && isOnLastCopy(found);
}

/** The running standbys with a usable copy of this lost slot; sorted. */
export function lastCopiesOf(keys: ClusterKeys, slot: string): readonly string[] {
  const holders = [...keys.members].filter(
    ([, { session, value }]) => session !== null && value?.state === 'running' && hasLastCopy(keys, value, slot),
  );
  return holders.map(([name]) => name).sort();
}
