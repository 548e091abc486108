import { laneOf } from '../../domain/action-table.ts';
import { type Action, type ActionOf, keyOf, type Outcome } from '../../domain/action.ts';
import type { SlotPosition } from '../../domain/slot.ts';
import { findSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ledgerAfterTemplateCopies } from './ledger.ts';
import { movedSlot, withMovedSlots } from './moved-slots.ts';
import { unknownSlot } from './slot-memory.ts';

// All slots may advance or be copied in one turn. These functions copy each map of the View once, not once per slot.

export function isAdvance({ kind }: Action): boolean {
  return kind === 'advance_logical_slot' || kind === 'advance_physical_slot';
}

/** Whether the action brings a slot to a position: an advance, or a copy of the template. */
export function isSlotMove(action: Action): boolean {
  return isAdvance(action) || action.kind === 'copy_from_template';
}

/** The view after these moves have started. */
export function withStartedMoves(view: View, actions: readonly Action[]): View {
  if (actions.length === 0) return view;
  const running = new Map(view.running);
  for (const action of actions) running.set(laneOf(action), { action, sinceMs: view.nowMs });
  return { ...view, running };
}

/** The view after these advances have succeeded. */
export function withFinishedAdvances(view: View, outcomes: readonly Extract<Outcome, { kind: 'done' }>[]): View {
  if (outcomes.length === 0) return view;
  const { look } = view.local;
  const running = new Map(view.running);
  const failures = new Map(view.failures);
  const unconfirmed = new Map(view.unconfirmed);
  const slots = new Map(view.memory.slots);
  const positions = new Map<string, SlotPosition>();
  let { movedAtMs } = view.memory;
  for (const { done, startedAtMs, endedAtMs } of outcomes) {
    const moved = movedSlot(done);
    if (moved === null) continue;
    const { name, target, now } = moved;
    const lane = laneOf(done.action);
    running.delete(lane);
    unconfirmed.delete(lane);
    if (failures.size > 0) failures.delete(keyOf(done.action));
    positions.set(name, now);
    const before = slots.get(name) ?? unknownSlot;
    const isRepeated = before.lastAdvance?.reached === now.position;
    const lastAdvance = { endedAtMs, tookMs: endedAtMs - startedAtMs, target, reached: now.position, isRepeated };
    slots.set(name, { ...before, lastAdvance });
    const slot = look === null ? undefined : findSlot(look, name);
    if (slot?.type === 'logical' && slot.confirmedFlushLsn !== now.position) movedAtMs = view.nowMs;
  }
  return {
    ...view,
    ...{ running, failures, unconfirmed },
    local: { ...view.local, look: look === null ? null : withMovedSlots(look, positions) },
    memory: { ...view.memory, slots, movedAtMs },
  };
}

/** The view after these copies have succeeded. Their lanes wait for the next look, for at most `confirmationMs`. */
export function withFinishedCopies(
  view: View,
  copies: readonly ActionOf<'copy_from_template'>[],
  confirmationMs: number,
): View {
  if (copies.length === 0) return view;
  const [running, failures] = [new Map(view.running), new Map(view.failures)];
  const [unconfirmed, slots] = [new Map(view.unconfirmed), new Map(view.memory.slots)];
  for (const copy of copies) {
    running.delete(laneOf(copy));
    failures.delete(keyOf(copy));
    unconfirmed.set(laneOf(copy), { sinceMs: view.nowMs, untilMs: view.nowMs + confirmationMs, index: null });
    slots.delete(copy.slot);
  }
  const ledger = ledgerAfterTemplateCopies(view, copies);
  return { ...view, running, failures, unconfirmed, ledger, memory: { ...view.memory, slots } };
}
