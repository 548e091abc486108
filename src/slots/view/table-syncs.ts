import { onceForEach } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { runningTableSyncs } from '../../cluster/table-syncs.ts';
import { hasReplayedTo, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type SlotVerdict } from '../../domain/slot.ts';
import { findSlot, type FollowedSlot, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from './cluster-slots.ts';
import { undecodableBecause } from './decodable.ts';
import { excludedBecause } from './exclusion.ts';
import { undecodableWith } from './output-plugins.ts';
import { unprotectedBecause } from './protection.ts';

/**
 * The primary's table synchronization slots that this standby should have. They are kept apart from `followedSlots`: they come and
 * go within seconds, and none is worth a restart, a problem or a delayed election.
 */
export const followedTableSyncs = onceForEach((view: View): readonly FollowedSlot[] => {
  const running = runningTableSyncs(currentStatus(view.consul.keys));
  if (running.length === 0 || excludedBecause(view) !== null) return [];
  return running.map(([name, { database, plugin, failover, position, catalogXmin }]) => ({
    name,
    position,
    report: {
      database,
      plugin,
      failover,
      catalogXmin,
      twoPhase: false,
      restartLsn: null,
      // A subscriber always says where to start, so the copy of an earlier slot with this name serves it as well.
      incarnation: 0n,
      made: false,
      invalidation: null,
    },
  }));
});

/** Whether the slot here is an intact copy of the primary's. */
export function isIntactCopy({ report }: FollowedSlot, local: LogicalSlot): boolean {
  const isSame = local.database === report.database && local.plugin === report.plugin;
  return isSame && invalidationOf(local) === null && local.walOnDisk !== false;
}

/** The verdicts on the table synchronization slots that are ready on this standby. The others have none. */
export function readyTableSyncs(view: View): readonly SlotVerdict[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || currentStatus(view.consul.keys)?.extras?.timeline !== look.timeline) return [];
  return followedTableSyncs(view).flatMap((followed): readonly SlotVerdict[] => {
    const local = findSlot(look, followed.name);
    if (local?.type !== 'logical' || !isReady(view, look, followed, local)) return [];
    return [{ slot: local.name, type: 'logical', verdict: { kind: 'ready' }, position: local.confirmedFlushLsn }];
  });
}

function isReady(view: View, look: ServerLook, followed: FollowedSlot, local: LogicalSlot): boolean {
  const position = local.confirmedFlushLsn;
  if (position === null || !hasReplayedTo(look, position) || local.temporary) return false;
  // PostgreSQL's own synchronization can be faster than `status`.
  if (position > followed.position && !local.synced) return false;
  if (!isIntactCopy(followed, local) || isConsumersOwn(view.ledger, look, local)) return false;
  const obstacle =
    undecodableWith(look, local.plugin) ??
    undecodableBecause(view.ledger, local) ??
    unprotectedBecause(view, look, local);
  return obstacle === null;
}

/** Whether a subscription's worker is connected for the slot. It connects under the slot's name, and uses the slot only to catch up. */
export function hasTableWorker(look: ServerLook, slot: LogicalSlot): boolean {
  return look.replication.some(({ applicationName }) => applicationName === slot.name);
}

/**
 * Whether the slot's table is certainly still being copied, so that the subscription could start again without the slot. The worker
 * commits its transaction here before it records the copy as finished. It then waits for the subscription's main worker, for any
 * length of time, with the slot still unused. The connection of a worker that has died can linger beside that of its successor.
 */
export function isCopyingTable(look: ServerLook, slot: LogicalSlot): boolean {
  const workers = look.replication.filter(({ applicationName }) => applicationName === slot.name);
  return !slot.active && workers.length > 0 && workers.every(({ isCopying }) => isCopying === true);
}
