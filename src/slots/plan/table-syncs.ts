import { isPast } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { findSlot, type FollowedSlot, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isOnTimeline } from '../view/native.ts';
import { isStillItsConsumers } from '../view/verdict.ts';
import { dropUnused } from './drop-unused.ts';
import { severalPrimaries } from './leader-key.ts';
import { keptTableSyncs, surplusTableSyncs, tableSyncsToCopy } from './table-sync-copies.ts';
import { planTemplateCopies } from './templates.ts';

/** Table synchronization slots on a standby: copies, advances and drops them. `planStandbySlots` says why nothing happens. */
export function planTableSyncs(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || view.ledger === null || !isOnTimeline(view.consul, look)) return [];
  if (severalPrimaries(view) !== null || isStillItsConsumers(view, look)) return [];
  return [
    ...planTemplateCopies(view, look, tableSyncsToCopy(view, look), []),
    ...keptTableSyncs(view, look).flatMap((slot) => advance(look, slot)),
    ...surplusTableSyncs(view, look).map((slot) => dropUnused(view, slot, { code: 'not_followed' })),
  ];
}

function advance(look: ServerLook, { name, report, position }: FollowedSlot): readonly Intent[] {
  const local = findSlot(look, name);
  if (local?.type !== 'logical' || local.active || local.confirmedFlushLsn === null) return [];
  const isDue = local.confirmedFlushLsn < position && isPast(look.replayedLsn, local.confirmedFlushLsn);
  return isDue ? [act({ kind: 'advance_logical_slot', slot: name, database: report.database, target: position })] : [];
}
