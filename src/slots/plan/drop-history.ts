import { onceForEach, onceForEachPair, onceForInputs } from '../../base/once.ts';
import type { SlotHistoryEntry, Status, StatusExtras } from '../../domain/cluster.ts';
import { slotLane } from '../../domain/lane.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import { findSlot, isUnconfirmed } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { dropOfPublished, lastDropOf } from '../view/drop-records.ts';
import { incarnationOf } from '../view/retirement.ts';
import { dueDrops, isSamePlan } from './primary-drops.ts';
import { wantedLost } from './status.ts';

/**
 * `slot_history` with its drop records brought up to date; null = they are. A drop is recorded as planned before it happens. So
 * whichever agent leads next can confirm or withdraw the record, from what the primary has then.
 */
export function historyWithDrops(view: View, look: ServerLook): readonly SlotHistoryEntry[] | null {
  if (look.role !== 'primary') return null;
  const recorded = view.memory.lastSlotHistory;
  const unrecorded = dueDrops(view).filter(
    (due) => !isBusy(view, due.slot) && !isSamePlan(lastDropOf(view.memory, due.slot), due),
  );
  const drops = [...vanishedSlots(view, look), ...unrecorded];
  const isSettled = recorded.every((entry) => (entry.drops ?? []).every((drop) => settled(view, look, drop) === drop));
  if (isSettled && drops.length === 0) return null;
  const entries = recorded.flatMap((entry) => {
    if (entry.drops === undefined) return [entry];
    const left = entry.drops.flatMap((drop) => settled(view, look, drop) ?? []);
    return left.length === 0 ? [] : [{ ...entry, drops: left }];
  });
  if (drops.length === 0) return entries;
  const timestamp = new Date(view.nowWallMs).toISOString();
  return [...entries, { timeline: look.timeline, leader: view.self.name, timestamp, slots: [], gaps: [], drops }];
}

/** The record as it should be now; null = the drop did not happen and is no longer due. */
function settled(view: View, look: ServerLook, drop: SlotDrop): SlotDrop | null {
  if (drop.state !== 'planned') return drop;
  const slot = findSlot(look, drop.slot);
  const isGone =
    slot?.type !== drop.type || (slot.type === 'logical' && incarnationOf(view.memory, slot) !== drop.incarnation);
  if (isGone) return { ...drop, state: 'dropped' };
  return isBusy(view, drop.slot) ||
    dueBySlot(view)
      .get(drop.slot)
      ?.some((due) => isSamePlan(drop, due)) === true
    ? drop
    : null;
}

const dueBySlot = onceForEach((view: View): ReadonlyMap<string, readonly SlotDrop[]> =>
  Map.groupBy(dueDrops(view), ({ slot }) => slot),
);

/** Whether the last poll may not show the effect of an action on the slot. */
function isBusy(view: View, name: string): boolean {
  return view.running.has(slotLane(name)) || isUnconfirmed(view, slotLane(name));
}

/**
 * Whether the published slot is its consumer's to drop, and to create again under that name. Jobs do that all the time, and a new
 * slot does not show that anybody needed the changes before it. A slot that is declared, lost, or from before a promotion is not.
 */
export function isWorkingSlot(
  { timeline, declared = [], lost }: StatusExtras,
  look: ServerLook,
  name: string,
): boolean {
  return timeline === look.timeline && !declared.includes(name) && !lost.has(name);
}

/** The published slots that the primary no longer has, although another slot may have the name. */
const goneSince = onceForInputs(
  ({ slots, extras }: Status, firstPositions: Memory['firstPositions'], look: ServerLook): readonly SlotDrop[] => {
    if (extras === null) return [];
    return [...extras.logical].flatMap(([name, { incarnation }]): readonly SlotDrop[] => {
      const slot = findSlot(look, name);
      const from = slots.get(name) ?? null;
      const first = firstPositions.get(name) ?? incarnation;
      const isRecreated = first !== incarnation && from !== null && from < first;
      const isReplaced = slot?.type !== 'logical' || slot.confirmedFlushLsn === null || isRecreated;
      const isGone = slot === undefined || (isReplaced && isWorkingSlot(extras, look, name));
      if (!isGone) return [];
      const to = slot !== undefined && isRecreated ? first : look.currentLsn;
      const why = 'it was dropped on the primary, not by slotkeeper';
      return [{ slot: name, type: 'logical', state: 'vanished', incarnation, from, to, why }];
    });
  },
);

/** The missing records of followed slots that somebody else has dropped. A declared slot is recorded as lost instead. */
export const vanishedSlots = onceForEachPair((view: View, look: ServerLook): readonly SlotDrop[] => {
  const { lastStatus, firstPositions } = view.memory;
  if (look.role !== 'primary' || lastStatus === null) return [];
  return goneSince(lastStatus, firstPositions, look)
    .filter(({ slot }) => dropOfPublished(view.memory, slot) === undefined)
    .filter(({ slot }) => !wantedLost(view, look).has(slot));
});
