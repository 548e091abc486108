import type { Action } from '../../domain/action.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { isNeededFrom } from '../../domain/unreadable-file.ts';
import { findSlot } from '../select.ts';
import type { View } from '../view.ts';
import { blockAfterPromotion, namesInList } from './foreign-gate.ts';

// What would keep a consumer from a sound copy. Each overrides `ready` and no other verdict, because no new copy would help.

export function withUnreadableFile(found: SlotVerdict, look: ServerLook): SlotVerdict {
  const file = look.unreadableFile;
  if (file === undefined || found.verdict.kind !== 'ready') return found;
  if (!isNeededFrom(file, findSlot(look, found.slot)?.restartLsn ?? null)) return found;
  return { ...found, verdict: { kind: 'not_ready', reason: { code: 'file_unreadable', path: file.path } } };
}

/** Why this action must not decode now: PostgreSQL panics at a snapshot that it may not write. Null = it may, or decodes nothing. */
export function deniedFileOf({ local: { look } }: View, action: Action): Reason | null {
  const file = look?.unreadableFile;
  if (look === null || file === undefined) return null;
  const slot =
    action.kind === 'advance_logical_slot'
      ? action.slot
      : action.kind === 'copy_from_template'
        ? action.template
        : null;
  const isNeeded = slot !== null && isNeededFrom(file, findSlot(look, slot)?.restartLsn ?? null);
  return isNeeded ? { code: 'file_unreadable', path: file.path } : null;
}

/** A remembered verdict without an obstacle that this look may no longer show. The caller applies the present ones again. */
export function withoutPastObstacle(found: SlotVerdict, look: ServerLook): SlotVerdict {
  if (found.verdict.kind !== 'not_ready') return found;
  const { reason } = found.verdict;
  // The primary's slots may be unknown now, so the list blocks until the reported names are removed from it.
  const isOver =
    reason.code === 'file_unreadable' ||
    (reason.code === 'gate_blocks' && !namesInList(look, reason.setting).some((name) => reason.slots.includes(name)));
  return isOver ? { ...found, verdict: { kind: 'ready' } } : found;
}

/** To be applied last: elections and the history take its reason to mean that nothing else is wrong with the copy. */
export function withForeignGate(found: SlotVerdict, view: View, look: ServerLook): SlotVerdict {
  const copy = found.verdict.kind === 'ready' ? findSlot(look, found.slot) : undefined;
  const reason = copy?.type === 'logical' ? blockAfterPromotion(view, look, copy) : null;
  return reason === null ? found : { ...found, verdict: { kind: 'not_ready', reason } };
}
