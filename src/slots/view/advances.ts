import { laneOf } from '../../domain/action-table.ts';
import { type Action, type ActionOf, isDone, keyOf, type Outcome } from '../../domain/action.ts';
import { advanceBytes } from '../../domain/advance-cost.ts';
import { type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import type { LogicalSlot, SlotPosition } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { findSlot, followedByName, followedSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { paidUntilAfter } from './allowance.ts';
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

/**
 * How far the `restart_lsn` of this copy can move, as the consumer's slot on the primary shows; null = not known. The template is
 * ahead of all consumers, so it can reach the furthest of theirs.
 */
function reachableRestart(view: View, name: string): Lsn | null {
  if (!isTemplateName(name)) return followedByName(view).get(name)?.report.restartLsn ?? null;
  return (followedSlots(view) ?? []).reduce((most, { report }) => maxKnownLsn(most, report.restartLsn), 0n);
}

/** Whether an advance can be expected to move the copy's `restart_lsn`, and so to release WAL. */
export function mayMoveRestart(view: View, copy: LogicalSlot): boolean {
  const reachable = reachableRestart(view, copy.name);
  if (reachable === null || copy.restartLsn === null) return true;
  // Where replay is behind, for example, the copy cannot follow. It is tried again when the primary's slot has moved on.
  const hasFailed = view.memory.slots.get(copy.name)?.lastAdvance?.unmovedDespite === reachable;
  return reachable > copy.restartLsn && !hasFailed;
}

/** The view after these moves have started. */
export function withStartedMoves(view: View, actions: readonly Action[]): View {
  if (actions.length === 0) return view;
  const running = new Map(view.running);
  for (const action of actions) running.set(laneOf(action), { action, sinceMs: view.nowMs });
  return { ...view, running, memory: { ...view.memory, readsPaidUntilMs: paidUntilAfter(view, actions) } };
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
    // Another process has moved it, such as its consumer after a promotion. Only a look shows the role and the position together.
    const isMovedByAnother = isDone('advance_logical_slot', done) && now.position > target;
    if (!isMovedByAnother) positions.set(name, now);
    const before = slots.get(name) ?? unknownSlot;
    const isRepeated = before.lastAdvance?.reached === now.position;
    const slot = look === null ? undefined : findSlot(look, name);
    const restartLsn = slot?.restartLsn ?? null;
    const lastAdvance = {
      endedAtMs,
      tookMs: endedAtMs - startedAtMs,
      target,
      reached: now.position,
      isRepeated,
      readBytes: advanceBytes(restartLsn, now.position),
      ...(restartLsn === now.restartLsn ? { unmovedDespite: reachableRestart(view, name) } : {}),
    };
    // Without a leader, no look can prove that the consumer has confirmed this position.
    const isProved =
      isDone('advance_logical_slot', done) && done.action.catchUp === 'standby' && now.position === target;
    slots.set(name, { ...before, lastAdvance, consumedTo: isProved ? target : before.consumedTo });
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
