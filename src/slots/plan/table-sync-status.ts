import { onceForEachPair } from '../../base/once.ts';
import { isPast } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { type Gap, invalidationOf, type LogicalSlot, tableSyncSlotPattern } from '../../domain/slot.ts';
import { lossOfTableSync, type TableSync, type TableSyncStage } from '../../domain/table-sync.ts';
import { isTemplateName } from '../../domain/template.ts';
import { beginningOf, isTransient, logicalSlots, lostFrom } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isCopyingTable } from '../view/table-syncs.ts';
import { excludedBy } from '../view/unprotected.ts';

/** A catch-up that ends within this time leaves the health alone. */
const usualCatchUpMs = 30_000;
/** How long `status` lists a lost slot that nobody declared. Its record in `slot_history` stays. */
export const lostShownMs = 24 * 60 * 60 * 1_000;

/** The table synchronization slots for `status`: those of this primary, and those that a failover has lost. */
export const wantedTableSyncs = onceForEachPair((view: View, look: ServerLook): ReadonlyMap<string, TableSync> => {
  const before = view.memory.lastStatus?.extras;
  const isSameServer = before?.timeline === look.timeline;
  const wanted = new Map<string, TableSync>();
  for (const [name, sync] of before?.tableSyncs ?? []) {
    const gone = afterItIsGone(view, look, name, sync);
    if (gone !== null) wanted.set(name, gone);
  }
  for (const slot of look.role === 'primary' ? logicalSlots(look) : []) {
    if (slot.temporary || !tableSyncSlotPattern.test(slot.name)) continue;
    const { name, database, plugin, failover, confirmedFlushLsn: position, catalogXmin } = slot;
    // A slot in creation shows that the subscription has begun again.
    wanted.delete(name);
    if (position === null || isLeftOut(view, look, slot)) continue;
    const known = isSameServer ? before.tableSyncs?.get(name) : undefined;
    wanted.set(name, { ...stageOf(view, look, slot, known), database, plugin, failover, position, catalogXmin });
  }
  return wanted;
});

/** What stays of an entry if the primary lacks its slot; null = nothing, because the subscription has dropped it. */
function afterItIsGone(view: View, look: ServerLook, name: string, sync: TableSync): TableSync | null {
  if (sync.stage === 'lost' || sync.stage === 'interrupted') {
    const isAccepted = view.consul.keys?.slotRequests?.value?.recreate.get(name)?.from === sync.position;
    return isAccepted || view.nowWallMs - sync.sinceWallMs >= lostShownMs ? null : sync;
  }
  const isSameServer = look.role === 'primary' && view.memory.lastStatus?.extras?.timeline === look.timeline;
  // A subscription can finish on the new primary before its agent has looked.
  if (isSameServer || wasReadyAtPromotion(view, name)) return null;
  return {
    ...sync,
    stage: sync.stage === 'copying' ? 'interrupted' : 'lost',
    sinceWallMs: Math.floor(view.nowWallMs),
    position: lostFrom(sync.position, beginningOf(view.local, look)),
  };
}

function wasReadyAtPromotion({ memory: { asStandby, lastStatus } }: View, name: string): boolean {
  if (asStandby === null || asStandby.timeline !== lastStatus?.extras?.timeline) return false;
  return asStandby.verdicts.some(({ slot, verdict }) => slot === name && verdict.kind === 'ready');
}

function stageOf(
  view: View,
  look: ServerLook,
  slot: LogicalSlot,
  known: TableSync | undefined,
): Pick<TableSync, 'stage' | 'sinceWallMs'> {
  const stage: TableSyncStage =
    invalidationOf(slot) !== null ? 'invalidated' : isCopyingTable(look, slot) ? 'copying' : 'catching_up';
  // A copy that keeps failing makes a new slot each time.
  const firstPosition = view.memory.firstPositions.get(slot.name);
  const isSameSlot = known !== undefined && !isPast(firstPosition, known.position);
  const isSameStage = isSameSlot && (known.stage === 'overdue' ? 'catching_up' : known.stage) === stage;
  const sinceWallMs = isSameStage ? known.sinceWallMs : Math.floor(view.nowWallMs);
  const isOverdue = stage === 'catching_up' && view.nowWallMs - sinceWallMs >= usualCatchUpMs;
  return { stage: isOverdue ? 'overdue' : stage, sinceWallMs };
}

/**
 * Whether operators have left out the slot, or its subscription. The name does not show which subscription that is, so all slots of
 * the database must be left out.
 */
function isLeftOut({ config }: View, look: ServerLook, slot: LogicalSlot): boolean {
  if (excludedBy(config, slot) === 'ignore_slots') return true;
  const others = logicalSlots(look).filter(
    (other) => other.database === slot.database && !isTransient(other) && !isTemplateName(other.name),
  );
  const isExcluded = (other: LogicalSlot): boolean =>
    config?.slots.has(other.name) === false && excludedBy(config, other) !== null;
  return others.length > 0 && others.every(isExcluded);
}

/** The records for `slot_history`: the slots that are lost, and the copies that were promoted before they were ready (S3). */
export function tableSyncGaps(view: View, look: ServerLook): readonly Gap[] {
  const { promotion, lastStatus } = view.memory;
  const former =
    promotion !== null && lastStatus?.extras?.timeline === promotion.before.timeline ? lastStatus.extras : null;
  return [...wantedTableSyncs(view, look)].flatMap(([slot, sync]): readonly Gap[] => {
    const why = lossOfTableSync(sync);
    const doubt = sync.stage === 'interrupted' ? ({ isUnproved: true } as const) : {};
    if (why !== null)
      return [{ slot, from: sync.position, to: null, why: `${why}; see slotkeeper explain table_sync_lost`, ...doubt }];
    const was = former?.tableSyncs?.get(slot);
    const isInherited = was !== undefined && lossOfTableSync(was) === null && !view.memory.firstPositions.has(slot);
    if (!isInherited || sync.stage === 'copying' || wasReadyAtPromotion(view, slot)) return [];
    const from = lostFrom(was.position, beginningOf(view.local, look));
    return [
      {
        slot,
        from,
        to: null,
        why: 'it had not been verified as usable when its server was promoted',
        isUnproved: true,
      },
    ];
  });
}
