import type { ServerLook } from '../../domain/server.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { isNeededFrom } from '../../domain/unreadable-file.ts';
import { findSlot } from '../select.ts';
import type { View } from '../view.ts';
import { blockAfterPromotion } from './foreign-gate.ts';

// What would keep a consumer from a sound copy. Each overrides `ready` and no other verdict, because no new copy would help.

export function withUnreadableFile(found: SlotVerdict, look: ServerLook): SlotVerdict {
  const file = look.unreadableFile;
  if (file === undefined || found.verdict.kind !== 'ready') return found;
  if (!isNeededFrom(file, findSlot(look, found.slot)?.restartLsn ?? null)) return found;
  return { ...found, verdict: { kind: 'not_ready', reason: { code: 'file_unreadable', path: file.path } } };
}

/** To be applied last: elections and the history take its reason to mean that nothing else is wrong with the copy. */
export function withForeignGate(found: SlotVerdict, view: View, look: ServerLook): SlotVerdict {
  const copy = found.verdict.kind === 'ready' ? findSlot(look, found.slot) : undefined;
  const reason = copy?.type === 'logical' ? blockAfterPromotion(view, look, copy) : null;
  return reason === null ? found : { ...found, verdict: { kind: 'not_ready', reason } };
}
