import { currentStatus } from '../../cluster/members.ts';
import type { Ledger, LedgerSlot } from '../../domain/local.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import { hasReplayedTo, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { branchPoint } from '../../turn/select.ts';
import type { SlotMemory, View } from '../../turn/view.ts';

// The published position of a slot goes back when a standby with an older copy is promoted, or when the primary crashes. Other
// copies are then ahead of it, although they skip nothing that the consumer lacks (S3.21).

/** `SlotMemory.consumedTo` after this poll. */
export function consumedTo(
  view: View,
  look: ServerLook,
  slot: LogicalSlot,
  published: Lsn,
  before: SlotMemory,
  reader: SlotMemory['reader'],
): Lsn | null {
  const position = slot.confirmedFlushLsn;
  if (position === null) return null;
  // A reader accounts only for a move that it was seen to make, from a position that was proved.
  const wasRead = reader?.isThere === true || before.reader?.isThere === true;
  const isKept = before.consumedTo !== null && (position <= before.consumedTo || wasRead);
  return isKept || isProved(view, look, slot, position, published) ? position : null;
}

function isProved(view: View, look: ServerLook, slot: LogicalSlot, position: Lsn, published: Lsn): boolean {
  if (position > published && !hasPatroniSeen(view, slot.name, position)) return wasReadOnPrimary(view, slot, position);
  // WAL that is not replayed yet may turn out to be of another timeline than the one that the consumer read.
  return hasReplayedTo(look, position) && look.timeline === currentStatus(view.consul.keys)?.extras?.timeline;
}

/** Whether Patroni has seen the consumer get that far on the primary. */
export function hasPatroniSeen({ consul }: View, slot: string, position: Lsn): boolean {
  return hasReached(consul.keys?.patroniPositions?.get(slot), position);
}

/** Whether the consumer read this very slot that far while this server was the primary, in WAL that the cluster has kept. */
function wasReadOnPrimary(view: View, slot: LogicalSlot, position: Lsn): boolean {
  const { asPrimary } = view.memory;
  const wasWatched = asPrimary != null && asPrimary.timeline === view.ledger?.slots.get(slot.name)?.primaryTimeline;
  // If the agent was down during the demotion, any move within the primary's WAL counts as made on the primary.
  const read = wasWatched ? asPrimary.read.get(slot.name) : position;
  return isWithinOwnWal(view, slot, position) && hasReached(read, position);
}

/** Whether this server had this very slot as the primary, and the position is in its WAL that the cluster has kept. */
export function isWithinOwnWal(view: View, slot: LogicalSlot, position: Lsn): boolean {
  const known = view.ledger?.slots.get(slot.name);
  if (known?.primaryTimeline === undefined || slot.identity === null || known.identity !== slot.identity) return false;
  const keptUntil = branchPoint(view, known.primaryTimeline);
  return keptUntil !== null && position <= keptUntil;
}

/** Records `consumedTo` of the slots that are ahead. For the others it would change with every advance, and is not needed. */
export function ledgerWithConsumed(ledger: Ledger | null, memories: ReadonlyMap<string, SlotMemory>): Ledger | null {
  if (ledger === null) return null;
  let changed: Map<string, LedgerSlot> | null = null;
  for (const [name, { aheadSinceMs, consumedTo }] of memories) {
    const known = ledger.slots.get(name);
    if (known === undefined || consumedTo === null) continue;
    const isFurther = aheadSinceMs !== null && !hasReached(known.consumedTo, consumedTo);
    if (!isFurther && known.primaryTimeline === undefined) continue;
    const rest = { ...known };
    delete rest.primaryTimeline;
    (changed ??= new Map(ledger.slots)).set(name, isFurther ? { ...rest, consumedTo } : rest);
  }
  return changed === null ? ledger : { ...ledger, slots: changed };
}
