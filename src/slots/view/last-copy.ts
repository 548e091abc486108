import { currentStatus } from '../../cluster/members.ts';
import type { LostSlot } from '../../domain/cluster.ts';
import { maxKnownLsn } from '../../domain/lsn.ts';
import { codeOf, type Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, SlotVerdict } from '../../domain/slot.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { followedByName } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isWithinOwnWal } from './consumed.ts';
import { lossOf, undecodableBecause } from './decodable.ts';
import { isSound, withEvidence } from './evidence.ts';
import { methodOf } from './method.ts';
import { differsBecause } from './native.ts';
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

/**
 * Whether the consumer of a lost slot would miss nothing on this copy, if this standby became the primary (S3.38). The slot may
 * have been dropped, left behind by a failover, or invalidated.
 */
export function isUsableLastCopy(view: View, look: ServerLook, copy: LogicalSlot): boolean {
  const lost = protectedLoss(view, copy.name);
  if (lost === undefined) return false;
  const position = copy.confirmedFlushLsn;
  if (copy.temporary || position === null) return false;
  const consumed = maxKnownLsn(lost.from, view.ledger?.slots.get(copy.name)?.consumedTo);
  // No agent advances a copy beyond the last published position, so on a former primary the consumer has moved it there.
  const skipsNothing = position <= consumed || isWithinOwnWal(view, copy, position);
  const decodes = lossOf(copy) === null && undecodableBecause(view.ledger, copy) === null;
  // An invalidated slot is still published, so the copy can be compared with it.
  const original = followedByName(view).get(copy.name);
  const isSameSlot = original === undefined || differsBecause(view, original, copy) === null;
  return (
    skipsNothing && decodes && isSameSlot && refutationOf(view, look, copy) === null && !isLostToSync(view, look, copy)
  );
}

/** A failed read or drill of the copy, or the limit by which the checkpoint after a promotion invalidates it; null = none. */
export function refutationOf(view: View, look: ServerLook, { name, confirmedFlushLsn }: LogicalSlot): Reason | null {
  const assumed: SlotVerdict = { slot: name, type: 'logical', verdict: { kind: 'ready' }, position: confirmedFlushLsn };
  const { verdict } = withEvidence(assumed, view, look, { reads: true, drills: true });
  if (verdict.kind === 'ready') return null;
  return !isSound(verdict) || codeOf(verdict.reason) === 'past_wal_limit' ? verdict.reason : null;
}

/**
 * PostgreSQL drops or invalidates a synchronized copy along with its original. The agent drops any other copy that blocks the
 * synchronization (S4.16).
 */
function isLostToSync(view: View, look: ServerLook, copy: LogicalSlot): boolean {
  if (copy.synced) return look.settings.syncReplicationSlots === true;
  const original = followedByName(view).get(copy.name);
  return original !== undefined && methodOf(view, look, original) === 'native';
}
