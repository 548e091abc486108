// Cleanup on a standby: which logical slots are dropped.
//
// A copy that nobody follows retains WAL and catalog rows forever, so it must go. Dropping every slot that `status` lacks would
// be wrong: from 16 on a consumer can create its own slot on a standby, and nothing on disk tells that from a copy. So the
// ledger lists copies before they are made, and from 16 on any other slot is kept and reported. A former primary that no agent
// saw as one therefore keeps its old slots. That costs disk space, whereas the opposite error costs a consumer's position.
// The last copy of a slot that the primary has lost stays too, and no leftover is dropped while Consul is silent.

import { hasReached } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { hold, type Intent } from '../../turn/intent.ts';
import { type FollowedSlot, isIgnored, isTransient, slotsBesides } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { isConsumersOwn } from '../view/cluster-slots.ts';
import { lastDropOf } from '../view/drop-records.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { isLastCopy } from '../view/last-copy.ts';
import { invalidSlots, isConfigCurrent } from '../view/retirement.ts';
import { dropUnused } from './drop-unused.ts';

/**
 * S4: drops copies that nobody follows, and leftovers of a former primary, because they hold WAL and xmin. Slots that consumers
 * created here for themselves stay, since nobody else has their position.
 */
export function planCleanup(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Intent[] {
  const { config } = view;
  if (config === null || !config.failoverSlots.dropExtraSlots) return [];
  // The followed slots may have changed since Consul last answered.
  if (view.consul.contact.kind !== 'good') return [hold('leftover slots', { code: 'consul_silent' })];
  return slotsBesides(followed, look)
    .filter((slot) => !isTransient(slot) && !slot.synced && !isIgnored(config, slot))
    .filter((slot) => !isTemplateName(slot.name) && !isConsumersOwn(view.ledger, look, slot))
    .filter((slot) => !isLastCopy(view, slot))
    .map((slot) => dropLeftover(view, slot));
}

/**
 * Drops a slot that `status` does not list, if that proves it unneeded. An unreadable `status` proves nothing. Nor does one whose
 * leader may have missed a declaration, because the configuration or a slot's key is invalid. In that second case the slot goes
 * only if the leader has recorded its drop, or if this standby keeps no copies at all.
 */
function dropLeftover(view: View, slot: LogicalSlot): Intent {
  const subject = `slot ${slot.name}`;
  if (view.consul.keys?.status?.problem != null) return hold(subject, { code: 'drop_needs_key', key: 'status' });
  const mayBeDeclared = !isConfigCurrent(view) || invalidSlots(view).size > 0;
  const keepsCopies = excludedBecause(view) === null;
  const mayBeNeeded = mayBeDeclared && keepsCopies;
  if (mayBeNeeded && !isRecordedAsDropped(view.memory, slot))
    return hold(subject, { code: 'drop_needs_key', key: 'config' });
  return dropUnused(view, slot, { code: 'not_followed' });
}

/** Whether the leader has recorded that it drops, or has dropped, this very slot. A copy beyond the recorded position may be of a later slot. */
function isRecordedAsDropped(memory: Memory, { name, confirmedFlushLsn }: LogicalSlot): boolean {
  const droppedAt = lastDropOf(memory, name)?.from;
  return confirmedFlushLsn !== null && hasReached(droppedAt, confirmedFlushLsn);
}
