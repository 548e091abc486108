import { currentStatus } from '../../cluster/members.ts';
import { maxKnownLsn } from '../../domain/lsn.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { mandateOf } from '../../turn/mandate.ts';
import type { View } from '../../turn/view.ts';
import { isWithinOwnWal } from './consumed.ts';
import { lossOf, undecodableBecause } from './decodable.ts';
import { followsRemoteSlots, standbyClusterOf } from './standby-cluster.ts';

/** The last copy of a slot that the primary lost may be all that is left of it. A slot that nobody has asked to protect is no copy. */
export function isLastCopy(view: View, { name }: LogicalSlot): boolean {
  const isKept = !mandateOf(view.self).choosesUpstream || standbyClusterOf(view) === null || followsRemoteSlots(view);
  const lost = isKept ? currentStatus(view.consul.keys)?.extras?.lost.get(name) : undefined;
  return lost !== undefined && (lost.wasUnprotected !== true || view.config?.slots.has(name) === true);
}

/** Whether the consumer of a lost slot would miss nothing on this copy, if this standby became the primary. */
export function isUsableLastCopy(view: View, copy: LogicalSlot): boolean {
  const lost = currentStatus(view.consul.keys)?.extras?.lost.get(copy.name);
  if (lost === undefined || !isLastCopy(view, copy) || copy.temporary || copy.confirmedFlushLsn === null) return false;
  const position = copy.confirmedFlushLsn;
  const consumed = maxKnownLsn(lost.from, view.ledger?.slots.get(copy.name)?.consumedTo);
  // No agent advances a copy beyond the last published position, so on a former primary the consumer has moved it there.
  const skipsNothing = position <= consumed || isWithinOwnWal(view, copy, position);
  return skipsNothing && lossOf(copy) === null && undecodableBecause(view.ledger, copy) === null;
}
