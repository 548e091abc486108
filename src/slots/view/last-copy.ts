import { currentStatus } from '../../cluster/members.ts';
import type { LostSlot } from '../../domain/cluster.ts';
import { maxKnownLsn } from '../../domain/lsn.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { mandateOf } from '../../turn/mandate.ts';
import type { View } from '../../turn/view.ts';
import { isWithinOwnWal } from './consumed.ts';
import { lossOf, undecodableBecause } from './decodable.ts';
import { followsRemoteSlots, standbyClusterOf } from './standby-cluster.ts';

/** The last copy of a slot that the primary lost may be all that is left of it. A slot that nobody has asked to protect is no copy. */
export function isLastCopy(view: View, { name }: LogicalSlot): boolean {
  return protectedLoss(view, name) !== undefined;
}

/** The primary's loss of this slot; undefined = there is none, or nobody has asked to protect the slot here. */
function protectedLoss(view: View, name: string): LostSlot | undefined {
  const isStandbyCluster = mandateOf(view.self).choosesUpstream && standbyClusterOf(view) !== null;
  if (isStandbyCluster && !followsRemoteSlots(view)) return undefined;
  const lost = currentStatus(view.consul.keys)?.extras?.lost.get(name);
  const isDeclared = view.config?.slots.has(name) === true;
  return lost?.wasUnprotected === true && !isDeclared ? undefined : lost;
}

/** Whether the consumer of a lost slot would miss nothing on this copy, if this standby became the primary. */
export function isUsableLastCopy(view: View, copy: LogicalSlot): boolean {
  const lost = protectedLoss(view, copy.name);
  if (lost === undefined) return false;
  const position = copy.confirmedFlushLsn;
  if (copy.temporary || position === null) return false;
  const consumed = maxKnownLsn(lost.from, view.ledger?.slots.get(copy.name)?.consumedTo);
  // No agent advances a copy beyond the last published position, so on a former primary the consumer has moved it there.
  const skipsNothing = position <= consumed || isWithinOwnWal(view, copy, position);
  return skipsNothing && lossOf(copy) === null && undecodableBecause(view.ledger, copy) === null;
}
