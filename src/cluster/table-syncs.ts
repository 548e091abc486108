import type { ClusterKeys, Member, Status } from '../domain/cluster.ts';
import { afterTableSyncLoss } from '../domain/runbook/after-loss.ts';
import { lossOfTableSync, type TableSync } from '../domain/table-sync.ts';
import { type Concern, ofCluster } from './concern.ts';
import { currentStatus } from './members.ts';

/** The table synchronization slots that the primary has, and that are usable. */
export function runningTableSyncs(status: Status | null | undefined): readonly (readonly [string, TableSync])[] {
  return [...(status?.extras?.tableSyncs ?? [])].filter(([, sync]) => lossOfTableSync(sync) === null);
}

/** Whether the member has a ready copy of the slot, or had one when the leader was lost. */
export function hasTableSync({ extras, lastSlots }: Member, slot: string): boolean {
  return extras?.readyTableSyncs?.includes(slot) === true || lastSlots?.get(slot)?.verdict.kind === 'ready';
}

/** The slots of tables that would be stuck if the member were promoted. A table that is still being copied starts again. */
export function tableSyncsAtRisk(keys: ClusterKeys, member: Member): readonly string[] {
  return runningTableSyncs(currentStatus(keys))
    .filter(([name, { stage }]) => stage !== 'copying' && !hasTableSync(member, name))
    .map(([name]) => name);
}

/** A loss stays true when the leader that recorded it is gone. */
export function lostTableSyncs({ status }: ClusterKeys): readonly Concern[] {
  return [...(status?.value?.extras?.tableSyncs ?? [])].flatMap(([slot, sync]): readonly Concern[] => {
    const why = lossOfTableSync(sync);
    if (why === null) return [];
    const isCertain = sync.stage !== 'interrupted';
    const concern = ofCluster(
      'lost slot',
      isCertain ? 'error' : 'warning',
      `${slot}: ${why}`,
      afterTableSyncLoss(slot),
    );
    return [{ ...concern, code: 'table_sync_lost', names: [slot], ...(isCertain ? { isCritical: true } : {}) }];
  });
}
