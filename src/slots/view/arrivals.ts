import { onceForLastTwo } from '../../base/once.ts';
import type { Arrivals } from '../../domain/consumer-memory.ts';
import { hasReached, type Lsn, maxKnownLsn, minLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { isTouched, isTransient, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** The highest position that each slot's consumer has confirmed or asked for. */
export function claimedPositions(look: ServerLook): ReadonlyMap<string, Lsn> {
  if (look.replication.every(({ startLsn }) => startLsn === undefined)) return confirmedPositions(look);
  const claimed = new Map(confirmedPositions(look));
  for (const { slotName, startLsn } of look.replication)
    if (slotName !== null && startLsn !== undefined && startLsn > (claimed.get(slotName) ?? startLsn))
      claimed.set(slotName, startLsn);
  return claimed;
}

/** The confirmed positions of the logical slots that can outlive a failover. */
export const confirmedPositions = onceForLastTwo((look: ServerLook): ReadonlyMap<string, Lsn> => {
  const positions = new Map<string, Lsn>();
  for (const slot of logicalSlots(look))
    if (slot.confirmedFlushLsn !== null && !isTransient(slot)) positions.set(slot.name, slot.confirmedFlushLsn);
  return positions;
});

/** The memory after a poll that `view` does not contain yet; null on a standby. */
export function arrivalsAfterLook(view: View, look: ServerLook, startedAtMs: number): Arrivals | null {
  const end = look.currentLsn;
  if (look.role !== 'primary' || end === null) return null;
  const { arrivals } = view.memory;
  const known = arrivals?.timeline === look.timeline ? arrivals : beginWatching(view, look);
  const confirmed = confirmedPositions(look);
  const ahead = new Map(known.ahead);
  // A poll reads the end of the WAL before the slots, so only positions from the previous poll are certainly beyond it.
  const previous = known === arrivals && startedAtMs !== view.local.lookedAtMs ? view.local.look : null;
  for (const [slot, start] of previous === null ? [] : claimedPositions(previous))
    if (start > maxKnownLsn(end, ahead.get(slot)?.start))
      ahead.set(slot, { position: known.positions.get(slot) ?? 0n, start });
  const positions = new Map<string, Lsn>();
  for (const [slot, claimed] of claimedPositions(look)) {
    const position = claimed <= end ? confirmed.get(slot) : known.positions.get(slot);
    if (position !== undefined && position <= end) positions.set(slot, position);
  }
  return { ...known, ...firstConnections(view, look, known, confirmed), positions, ahead };
}

function beginWatching(view: View, look: ServerLook): Arrivals {
  const { lastStatus, asPrimary } = view.memory;
  const formerTimeline = lastStatus?.extras?.timeline ?? look.timeline - 1;
  const isOfAnother = formerTimeline < look.timeline && formerTimeline !== asPrimary?.timeline;
  // A consumer can be quicker than the first poll.
  const earlier = view.local.look === null ? lastStatus?.slots : confirmedPositions(view.local.look);
  const initial = new Map(
    [...confirmedPositions(look)].map(([slot, position]) => [slot, minLsn(position, earlier?.get(slot) ?? position)]),
  );
  return {
    timeline: look.timeline,
    sinceMs: view.nowMs,
    formerStatus: isOfAnother ? lastStatus : null,
    initial,
    positions: initial,
    awaited: new Set(initial.keys()),
    first: new Map(),
    ahead: new Map(),
  };
}

function firstConnections(
  view: View,
  look: ServerLook,
  known: Arrivals,
  confirmed: ReadonlyMap<string, Lsn>,
): Pick<Arrivals, 'awaited' | 'first'> {
  if (known.awaited.size === 0) return { awaited: known.awaited, first: known.first };
  const awaited = new Set(known.awaited);
  const first = new Map(known.first);
  const isFirstPoll = view.local.look === null;
  const starts = new Map(look.replication.map(({ slotName, startLsn }) => [slotName, startLsn]));
  for (const slot of known.awaited) {
    const position = known.positions.get(slot);
    const start = starts.get(slot);
    if (position !== undefined && start !== undefined) {
      const mayBeFromHere = isFirstPoll && hasReached(look.currentLsn, start);
      first.set(slot, mayBeFromHere ? { position, start, mayBeFromHere } : { position, start });
    }
    // The catch-up moves a slot at most to its last published position.
    const published = known.formerStatus?.slots.get(slot);
    const current = confirmed.get(slot);
    const isBeyondCatchUp = current === undefined || published === undefined || current > published;
    const wasRead = current !== position && !isTouched(view, slot) && isBeyondCatchUp;
    if (start !== undefined || wasRead) awaited.delete(slot);
  }
  return { awaited, first };
}
