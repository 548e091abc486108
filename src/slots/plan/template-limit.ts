import { slotLane } from '../../domain/lane.ts';
import { type Lsn, minLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * Every usable slot on this primary that this look does not show starts at or after this position. The look reads the end of the
 * WAL before the slots, and a slot in creation has already reserved its start. A slot that the agent has just created may be the
 * source of further ones, until a look that began after its action.
 */
export function templateLsn({ running, unconfirmed }: View, look: ServerLook, end: Lsn): Lsn {
  const limitOf = ({ name, confirmedFlushLsn, restartLsn }: LogicalSlot): Lsn | null => {
    if (confirmedFlushLsn === null) return restartLsn;
    const lane = slotLane(name);
    const mayBeNew = running.get(lane)?.action.kind === 'create_logical_slot' || unconfirmed.has(lane);
    return mayBeNew ? confirmedFlushLsn : null;
  };
  return logicalSlots(look).reduce(
    (least, slot) => minLsn(least, limitOf(slot) ?? least),
    minLsn(end, look.leftOutFrom ?? end),
  );
}
