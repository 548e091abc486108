// What a standby has of each followed slot. `plan/standby-slots.ts` decides from this what to copy and what to advance.

import type { ServerLook } from '../../domain/server.ts';
import { configOf, findSlot, type FollowedSlot, isIgnored, localLogical } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from './cluster-slots.ts';
import { belongsTo } from './incarnation.ts';
import { methodsOf } from './method.ts';
import { isConsumerIdle } from './slot-memory.ts';
import { isStalled, mayNeedRepair, staysAhead } from './stalled.ts';
import { damageOf } from './verdict.ts';

export type CopyState =
  /** A consumer has created a slot of its own under that name. The agent leaves it alone. */
  | 'name_taken'
  /** PostgreSQL creates and advances the copy. */
  | 'native'
  | 'missing'
  /** A new copy must replace it. */
  | 'damaged'
  /** No advance can make it ready any more, but a new file copy would be ready. */
  | 'stalled'
  /** It is ready, may become so by advancing, or cannot be replaced at present. */
  | 'kept';

export interface ClassifiedSlot {
  readonly slot: FollowedSlot;
  readonly state: CopyState;
}

/** Each followed slot with the state of its copy on this standby, in the order of `followed`. */
export function classifySlots(
  view: View,
  look: ServerLook,
  followed: readonly FollowedSlot[],
): readonly ClassifiedSlot[] {
  const methodOf = methodsOf(view, look);
  const stateOf = (slot: FollowedSlot): CopyState => {
    const local = findSlot(look, slot.name);
    if (local?.type === 'logical' && isConsumersOwn(view.ledger, look, local)) return 'name_taken';
    if (methodOf(slot) === 'native') return 'native';
    if (local === undefined) return 'missing';
    if (!mayNeedRepair(view, slot)) return 'kept';
    if (needsReplacement(view, look, slot)) return 'damaged';
    if (isStalled(view, look, slot) && isReplaceable(view, look, slot)) return 'stalled';
    return 'kept';
  };
  return followed.map((slot) => ({ slot, state: stateOf(slot) }));
}

/**
 * Whether a new copy must replace the slot: it is damaged, a different slot, stays ahead, or stays older than the primary's. A
 * copy also looks older when its agent died before it saved the ledger.
 */
export function needsReplacement(view: View, look: ServerLook, followed: FollowedSlot): boolean {
  const local = localLogical(look, followed.name);
  if (local === null) return false;
  const staysOlder = isConsumerIdle(view, followed.name) && isOlder(view, look, followed);
  const isUnusable = damageOf(followed, local) !== null || staysOlder || staysAhead(view, followed);
  return isUnusable && isReplaceable(view, look, followed);
}

/** Whether the local slot may be a copy of an earlier slot of that name. */
export function isOlder({ ledger }: View, look: ServerLook, followed: FollowedSlot): boolean {
  const local = localLogical(look, followed.name);
  return local !== null && !belongsTo(ledger, followed, local);
}

/** Whether the agent may drop the local slot to put a new copy in its place. */
export function isReplaceable(view: View, look: ServerLook, { name, report }: FollowedSlot): boolean {
  const local = localLogical(look, name);
  if (local === null || local.active || local.synced || local.temporary) return false;
  // While a database is being renamed, `status` and this server have different names for it.
  if (local.database !== report.database && !look.databases.includes(report.database)) return false;
  // The leader's `status` may be older than this setting.
  return !isIgnored(configOf(view), local);
}
