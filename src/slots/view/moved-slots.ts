import { type Done, isDone } from '../../domain/action.ts';
import { type Lsn, maxKnownLsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Slot, SlotPosition } from '../../domain/slot.ts';
import { findSlot } from '../../turn/select.ts';
import type { Memory } from '../../turn/view.ts';

export interface MovedSlot {
  readonly name: string;
  readonly target: Lsn;
  readonly now: SlotPosition;
}

/** The slot that an action has moved; null = it was another kind of action. */
export function movedSlot(done: Done): MovedSlot | null {
  if (!isDone('advance_logical_slot', done) && !isDone('advance_physical_slot', done)) return null;
  const { slot, target } = done.action;
  return { name: slot, target, now: done.result };
}

/** The look with the slots' new positions. The actions' results contain these, so no new look is needed. */
export function withMovedSlots(look: ServerLook, positions: ReadonlyMap<string, SlotPosition>): ServerLook {
  if (positions.size === 0) return look;
  const furthest = [...positions.values()].reduce((most, { position }) => maxLsn(most, position), 0n);
  return {
    ...look,
    // A standby moves no slot beyond what it has replayed.
    replayedLsn: look.role === 'standby' ? maxKnownLsn(furthest, look.replayedLsn) : look.replayedLsn,
    slots: look.slots.map((slot) => {
      const now = positions.get(slot.name);
      return now === undefined ? slot : movedTo(slot, now);
    }),
  };
}

function movedTo(slot: Slot, { position, restartLsn, catalogXmin }: SlotPosition): Slot {
  if (slot.type === 'physical') return { ...slot, restartLsn: position };
  const moved = { ...slot, confirmedFlushLsn: position, restartLsn, catalogXmin };
  if (restartLsn === slot.restartLsn) return moved;
  return { ...moved, snapshotOnDisk: null, startsWithoutSnapshot: null, walOnDisk: null };
}

/** Adds moves that ended after the look began, which `before` already contains. */
export function withLaterMoves(
  look: ServerLook,
  before: ServerLook | null,
  moves: Memory['slots'],
  startedAtMs: number,
): ServerLook {
  const later = new Map<string, SlotPosition>();
  for (const [name, { lastAdvance }] of moves) {
    if (before === null || lastAdvance === null || lastAdvance.endedAtMs < startedAtMs) continue;
    const older = findSlot(look, name);
    const newer = findSlot(before, name);
    const position = newer === undefined ? null : positionOf(newer);
    if (newer === undefined || position === null || older?.type !== newer.type) continue;
    // An advance to the same position can move restart_lsn and catalog_xmin.
    if (position >= (positionOf(older) ?? position + 1n)) later.set(name, { ...newer, position });
  }
  return withMovedSlots(look, later);
}

function positionOf(slot: Slot): Lsn | null {
  return slot.type === 'logical' ? slot.confirmedFlushLsn : slot.restartLsn;
}
