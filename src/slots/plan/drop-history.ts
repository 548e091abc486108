import { grouped } from '../../base/grouped.ts';
import { onceForEach, onceForEachPair } from '../../base/once.ts';
import type { SlotHistoryEntry, StatusExtras } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import type { Gap } from '../../domain/slot.ts';
import { findSlot, isTransient, isUnconfirmed, logicalSlots } from '../../turn/select.ts';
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
  grouped(dueDrops(view), ({ slot }) => slot),
);

/** Whether the last poll may not show the effect of an action on the slot. */
function isBusy(view: View, name: string): boolean {
  return view.running.has(`slot:${name}`) || isUnconfirmed(view, `slot:${name}`);
}

const absentFrom = onceForEachPair(({ logical }: StatusExtras, look: ServerLook) =>
  [...logical].filter(([name]) => findSlot(look, name) === undefined),
);

/** The missing records of followed slots that somebody else has dropped. A declared slot is recorded as lost instead. */
export const vanishedSlots = onceForEachPair((view: View, look: ServerLook): readonly SlotDrop[] => {
  const before = view.memory.lastStatus;
  if (look.role !== 'primary' || before?.extras == null) return [];
  return absentFrom(before.extras, look)
    .filter(([name]) => dropOfPublished(view.memory, name) === undefined)
    .filter(([name]) => !wantedLost(view, look).has(name))
    .map(([slot, { incarnation }]) => ({
      slot,
      type: 'logical',
      state: 'vanished',
      incarnation,
      from: before.slots.get(slot) ?? null,
      to: look.currentLsn,
      why: 'it was dropped on the primary, not by slotkeeper',
    }));
});

/** The missing gap records of slots that exist again after a recorded drop. A consumer that just continues skips everything in between. */
export function gapsAfterDrops(memory: Memory, look: ServerLook): readonly Gap[] {
  if (look.role !== 'primary') return [];
  const open = new Map<string, SlotDrop>();
  for (const { drops = [], gaps } of memory.lastSlotHistory) {
    for (const drop of drops) if (drop.type === 'logical') open.set(drop.slot, drop);
    for (const gap of gaps) if (gap.to !== null && gap.from === open.get(gap.slot)?.from) open.delete(gap.slot);
  }
  if (open.size === 0) return [];
  return logicalSlots(look).flatMap((slot) => {
    const from = open.get(slot.name)?.from ?? null;
    if (from === null || slot.confirmedFlushLsn === null || isTransient(slot)) return [];
    const to = incarnationOf(memory, slot);
    if (to <= from || to === open.get(slot.name)?.incarnation) return [];
    return [
      { slot: slot.name, from, to, why: 'it was dropped, and later recreated under the same name', isGuess: true },
    ];
  });
}
