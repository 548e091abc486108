import type { DropObstacle } from '../../domain/reason-words/held.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import type { View } from '../../turn/view.ts';

/** Drops the slot, or waits: without a configuration, during a pause, or while the slot is in use. */
export function dropUnused(
  view: View,
  slot: { readonly name: string; readonly type: 'logical' | 'physical'; readonly active: boolean },
  cause: Reason,
): Intent {
  const waits = (until: DropObstacle): Intent => hold(`slot ${slot.name}`, { code: 'drop_waits', cause, until });
  if (view.config === null) return waits('no_config');
  if (view.config.pause) return waits('paused');
  if (slot.active) return waits('in_use');
  const role = view.local.look?.role ?? 'primary';
  return act({ kind: 'drop_slot', slot: slot.name, type: slot.type, role, why: sentenceOf(cause) });
}
