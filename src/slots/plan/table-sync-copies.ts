import type { ServerLook } from '../../domain/server.ts';
import { type LogicalSlot, tableSyncSlotPattern } from '../../domain/slot.ts';
import { findSlot, type FollowedSlot, followedSlots, isIgnored, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from '../view/cluster-slots.ts';
import { methodOf } from '../view/method.ts';
import { followedTableSyncs, isIntactCopy } from '../view/table-syncs.ts';
import { templateFor } from '../view/templates.ts';
import { hasRoom } from './budget.ts';

/**
 * The table synchronization slots to copy from the template now. One that the template cannot give stays unprotected: it is not
 * worth a restart. None is made while it could not be dropped again, or would take the place of a followed slot.
 */
export function tableSyncsToCopy(view: View, look: ServerLook): readonly FollowedSlot[] {
  const { config } = view;
  const syncs = followedTableSyncs(view);
  if (syncs.length === 0 || config === null || config.pause || !config.failoverSlots.dropExtraSlots) return [];
  const isMissing = ({ name }: FollowedSlot): boolean => findSlot(look, name) === undefined;
  const reserved = followedSlots(view)?.filter(isMissing).length ?? 0;
  return syncs
    .filter((slot) => isMissing(slot) && !isIgnored(config, { type: 'logical', name: slot.name, ...slot.report }))
    .filter((slot) => methodOf(view, look, slot) === 'template' && templateFor(look, slot).kind === 'usable')
    .filter((_, index) => hasRoom(look, reserved + index + 1));
}

/** The table synchronization slots of which this standby has a copy that the agent keeps up to date. */
export function keptTableSyncs(view: View, look: ServerLook): readonly FollowedSlot[] {
  return followedTableSyncs(view).filter((followed) => {
    const local = findSlot(look, followed.name);
    // One that PostgreSQL did not create stops its synchronization of all slots, so it must go.
    const isOurs =
      local?.type === 'logical' && methodOf(view, look, followed) === 'template' && isClusters(view, look, local);
    return isOurs && isIntactCopy(followed, local);
  });
}

/**
 * The other table synchronization slots: copies whose table is done, and what a former primary has left. No subscriber will drop
 * them here, and they block VACUUM on the primary. None while `status` may be outdated or incomplete.
 */
export function surplusTableSyncs(view: View, look: ServerLook): readonly LogicalSlot[] {
  const { config, consul } = view;
  const here = logicalSlots(look).filter(({ name }) => tableSyncSlotPattern.test(name));
  if (here.length === 0 || config?.failoverSlots.dropExtraSlots !== true) return [];
  if (consul.contact.kind !== 'good' || consul.keys?.status?.problem != null) return [];
  const kept = new Set(keptTableSyncs(view, look).map(({ name }) => name));
  return here.filter((slot) => !kept.has(slot.name) && isClusters(view, look, slot) && !isIgnored(config, slot));
}

/** False for a slot that PostgreSQL manages, and for one of a subscription that reads from this standby. */
function isClusters({ ledger }: View, look: ServerLook, slot: LogicalSlot): boolean {
  return !slot.temporary && !slot.synced && !isConsumersOwn(ledger, look, slot);
}
