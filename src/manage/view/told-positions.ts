import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import type { Acceptance, FailsafeCall } from '../../domain/failsafe.ts';
import { hasReached, isPast, type Lsn } from '../../domain/lsn.ts';
import { furthestOf } from '../../domain/server.ts';
import { mostPassedBytes } from '../../slots/view/positions.ts';
import { isConsulSilent } from '../../turn/failsafe-acceptance.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * The slot positions that a leader without Consul reports, as far as the last `status` of its term makes them plausible. In doubt
 * a copy stays where it is: moved past its consumer it would lose changes. Null = two requests contradicted each other, because a
 * consumer never goes back.
 */
export function believedPositions(
  view: View,
  { leader, slots, incarnations }: FailsafeCall,
  before: Acceptance | null,
): Acceptance['believed'] {
  const { keys } = view.consul;
  const status = currentStatus(keys);
  const index = keys?.status?.modifyIndex ?? 0;
  if (status?.extras == null || keys?.leader?.value !== leader || !isConsulSilent(view))
    return { index, positions: new Map() };
  const { logical, ceiling } = status.extras;
  const look = freshLook(view.local);
  const received = look === null ? null : furthestOf(look);
  // A newer `status` replaces what was told before it.
  const earlier = before?.believed.index === index ? before.believed.positions : new Map<string, Lsn | null>();
  const positions = new Map(earlier);
  for (const [name, position] of slots) {
    const published = status.slots.get(name);
    const report = logical.get(name) ?? null;
    const isKnown = published !== undefined || name === memberSlotIn(keys, leader);
    const isSame = (incarnations.get(name) ?? null) === (report?.incarnation ?? null);
    if (!isKnown || !isSame || isPast(published, position)) continue;
    // Physical slots never move past the WAL that is here, so they need no such check.
    if (report !== null && (!hasReached(received, position) || (ceiling !== null && position > ceiling))) continue;
    const last = earlier.get(name);
    positions.set(name, last === null || (last !== undefined && position < last) ? null : position);
  }
  return { index, positions };
}

/**
 * How far consumers may have read, by the same requests; the furthest position counts. An implausible one is ignored: no new
 * primary could pass it, and it would hide the real one.
 */
export function believedCeiling(view: View, told: Lsn | null): Lsn | null {
  const known = view.memory.lead.failsafe.ceiling;
  const look = freshLook(view.local);
  const received = look === null ? null : furthestOf(look);
  if (told === null || received === null || !isConsulSilent(view) || told - received > mostPassedBytes) return known;
  return known === null || told > known ? told : known;
}
