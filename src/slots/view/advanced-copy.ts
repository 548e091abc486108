// What the move of a copy means for its remembered verdict, which cannot be renewed without a leader.

import { hasReached, type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { localLogical } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { hasPatroniSeen } from './consumed.ts';

/**
 * The verdict on a ready copy that has moved since the last look at this standby. A move past the published position skips changes,
 * unless it has followed the consumer: by PostgreSQL's synchronization, by Patroni's advance, or because the consumer reads it here.
 */
export function afterAdvance(view: View, look: ServerLook, found: SlotVerdict): SlotVerdict {
  const before = view.local.look;
  const copy = localLogical(look, found.slot);
  if (found.verdict.kind !== 'ready' || before?.role !== 'standby' || copy === null) return found;
  const position = copy.confirmedFlushLsn;
  const confirmed = publishedPosition(view, look, found.slot);
  if (position === null || confirmed === null || position <= confirmed) return found;
  const earlier = maxKnownLsn(
    localLogical(before, found.slot)?.confirmedFlushLsn,
    view.memory.slots.get(found.slot)?.consumedTo,
  );
  if (hasReached(earlier, position)) return found;
  const isRead = [...look.replication, ...before.replication].some(({ slotName }) => slotName === found.slot);
  if (copy.synced || isRead || hasPatroniSeen(view, found.slot, position)) return { ...found, position };
  return { ...found, position, verdict: { kind: 'ahead', reason: { code: 'ahead', isRead, position, confirmed } } };
}

/** A copy is no longer ahead once the former leader's final positions have reached it. */
export function unlessOvertaken(view: View, look: ServerLook, found: SlotVerdict): SlotVerdict {
  if (found.verdict.kind !== 'ahead' || found.verdict.reason.code !== 'ahead') return found;
  const position = localLogical(look, found.slot)?.confirmedFlushLsn ?? null;
  const isReached = position !== null && hasReached(publishedPosition(view, look, found.slot), position);
  return isReached ? { ...found, position, verdict: { kind: 'ready' } } : found;
}

/** A leader publishes its final positions after it has released the leader key, when the remembered ones no longer change. */
function publishedPosition({ memory: { asStandby, lastStatus } }: View, look: ServerLook, slot: string): Lsn | null {
  const final = lastStatus?.extras?.timeline === look.timeline ? lastStatus.slots.get(slot) : null;
  return maxKnownLsn(asStandby?.published.get(slot), final);
}
