import { onceForEach } from '../../base/once.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import type { Slot } from '../../domain/slot.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { freshLook, isUnconfirmed } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { undeclaredSlots } from '../view/declarations.ts';
import { lastDropOf } from '../view/drop-records.ts';
import { incarnationOf, invalidSlots, isConfigCurrent } from '../view/retirement.ts';
import { dropUnused } from './drop-unused.ts';
import { physicalReplacements } from './invalidated-physical.ts';
import { slotsWithForgottenXmin } from './physical-slots.ts';
import { isSurplus, retiringSlots } from './retiring-slots.ts';

/** A slot that nobody has used for this long counts as abandoned. A consumer that only restarts is back sooner. */
const unusedForMs = 10_000;
/** How long a slot without undelivered changes is kept, so that a typo that is corrected at once costs nothing. */
const drainedAfterMs = 25_000;

/** The next step toward a drop. `record`: what `slot_history` must contain first, if the step is the drop itself. */
interface Step {
  readonly intent: Intent;
  readonly record?: SlotDrop;
}

/** Drops slots on the primary, each only after `slot_history` has its record (S4). */
export function planPrimaryDrops(view: View): readonly Intent[] {
  // A write in progress may be withdrawing the record.
  const isWriting = view.running.has('consul:leader') || isUnconfirmed(view, 'consul:leader');
  return stepsOf(view).map(({ intent, record }) => {
    if (record === undefined) return intent;
    const isRecorded = !isWriting && isSamePlan(lastDropOf(view.memory, record.slot), record);
    return isRecorded ? intent : hold(`slot ${record.slot}`, { code: 'drop_not_recorded' });
  });
}

/** The records of the drops that are due now. */
export function dueDrops(view: View): readonly SlotDrop[] {
  return stepsOf(view).flatMap(({ record }) => record ?? []);
}

/** Whether the record announces this drop. The agent itself advances physical slots, so their positions are not compared. */
export function isSamePlan(recorded: SlotDrop | undefined, due: SlotDrop): boolean {
  if (recorded?.state !== 'planned') return false;
  const isSameSlot = recorded.slot === due.slot && recorded.incarnation === due.incarnation;
  if (!isSameSlot) return false;
  if (due.type === 'physical') return true;
  return recorded.from === due.from && discardsChanges(recorded) === discardsChanges(due);
}

function discardsChanges({ from, to }: SlotDrop): boolean {
  return from !== to;
}

const stepsOf = onceForEach((view: View): readonly Step[] => {
  const look = freshLook(view.local);
  const { config } = view;
  if (look?.role !== 'primary' || config === null) return [];
  return [
    ...undeclaredSlots(config, look)
      .filter((slot) => isSurplus(view, config, slot))
      .flatMap((slot) => surplusStep(view, look, slot) ?? []),
    ...physicalReplacements(view, look).map(({ slot, cause, intent }) => dropStep(view, look, slot, cause, intent)),
    ...slotsWithForgottenXmin(view, look).map((slot) => dropStep(view, look, slot, { code: 'xmin_left_behind' })),
  ];
});

/** Null = the slot is in its grace period, which a problem reports. */
function surplusStep(view: View, look: ServerLook, slot: Slot): Step | null {
  const waits = (why: Reason): Step => ({ intent: hold(`slot ${slot.name}`, why) });
  if (view.consul.contact.kind !== 'good') return waits({ code: 'consul_silent' });
  if (!isConfigCurrent(view) || invalidSlots(view).has(slot.name))
    return waits({ code: 'drop_needs_key', key: 'config' });
  const retirement = retiringSlots(view).get(slot.name);
  if (slot.type === 'physical') {
    if (retirement === undefined) return dropStep(view, look, slot, { code: 'nobody_streams' });
    return retirement.ended === null ? null : dropStep(view, look, slot, { code: retirement.ended });
  }
  if (retirement === undefined) return null;
  const idle = slot.active ? undefined : view.memory.native.idle.get(slot.name);
  const isAbandoned = idle !== undefined && view.nowMs - idle.sinceMs >= unusedForMs;
  if (retirement.ended !== null) {
    const cause: Reason = { code: retirement.ended };
    return isAbandoned
      ? dropStep(view, look, slot, cause)
      : waits({ code: 'drop_waits_for_disuse', cause, seconds: unusedForMs / 1_000 });
  }
  if (invalidSlots(view).size > 0) return waits({ code: 'drop_needs_key', key: 'config' });
  const mayEndEarly = isAbandoned && view.nowWallMs - retirement.sinceWallMs >= drainedAfterMs;
  if (!mayEndEarly) return null;
  if (idle.isDrained === undefined)
    return { intent: act({ kind: 'check_drained', slot: slot.name, database: slot.database }) };
  return idle.isDrained ? dropStep(view, look, slot, { code: 'drained' }) : null;
}

function dropStep(
  view: View,
  look: ServerLook,
  slot: Slot,
  cause: Reason,
  intent: Intent = dropUnused(view, slot, cause),
): Step {
  if (intent.kind === 'hold' || intent.action.kind !== 'drop_slot') return { intent };
  const record: SlotDrop = {
    slot: slot.name,
    type: slot.type,
    state: 'planned',
    incarnation: slot.type === 'logical' ? incarnationOf(view.memory, slot) : null,
    from: slot.type === 'logical' ? slot.confirmedFlushLsn : slot.restartLsn,
    to: look.currentLsn,
    why: sentenceOf(cause),
  };
  if (slot.type === 'physical' || cause.code !== 'drained') return { intent, record };
  return { intent: act({ ...intent.action, ifDrainedIn: slot.database }), record: { ...record, to: record.from } };
}
