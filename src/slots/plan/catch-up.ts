// The catch-up: copies go to their consumers' last published positions when the primary has stopped, whatever that costs (S1.12).
//
// On a busy cluster the copies trail by up to 15 s, or by more behind an open transaction (`advances.ts`). A promotion need not
// wait for them, and another tool would not. So the catch-up continues on the new primary, for slots whose consumer has not
// returned yet. That is safe up to the point where the timelines part. The consumer has confirmed everything below the published
// position, and the WAL below that point is the same on both servers. Beyond it, the position would skip the new primary's changes.

import { catchUpMs, withinCatchUp } from '../../domain/advance-cost.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LastAdvance } from '../../domain/slot.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { followedSlots, freshLook, localLogical, publishedSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isSound } from '../view/evidence.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { lastAdvanceOf, lastAdvancesTo } from '../view/final-positions.ts';
import { isStillItsConsumers } from '../view/verdict.ts';
import { severalPrimaries } from './leader-key.ts';

/** A standby that has received nothing for longer has caught up, or follows a running primary through the archive. */
const streamEndedForMs = 60_000;

export function planCatchUp(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look === null) return [];
  const advances = look.role === 'standby' ? beforePromotion(view, look) : afterPromotion(view, look);
  const catchUp = look.role === 'standby' ? 'standby' : 'promoted';
  return advances
    .filter(({ name }) => localLogical(look, name)?.active === false)
    .map(({ name, database, target }) => act({ kind: 'advance_logical_slot', slot: name, database, target, catchUp }));
}

function beforePromotion(view: View, look: ServerLook): readonly LastAdvance[] {
  if (followedSlots(view) !== null && !hasStreamJustEnded(view, look)) return [];
  if (severalPrimaries(view) !== null || excludedBecause(view) !== null || isStillItsConsumers(view, look)) return [];
  // This server may follow a new primary at any moment. Only what it has replayed is known to be of the published timeline.
  if (look.replayedLsn === null || look.timelineMayBeStale === true) return [];
  return lastAdvancesTo(view, look.replayedLsn);
}

function hasStreamJustEnded({ local, nowMs }: View, look: ServerLook): boolean {
  if (look.receiver?.status === 'streaming' || local.walArrivedAtMs === undefined) return false;
  return nowMs - local.walArrivedAtMs < streamEndedForMs;
}

function afterPromotion({ local: { history }, memory, nowMs }: View, look: ServerLook): readonly LastAdvance[] {
  const { arrivals, asStandby } = memory;
  if (arrivals?.formerStatus == null || asStandby === null || nowMs - arrivals.sinceMs >= catchUpMs) return [];
  const parting = history?.timeline === look.timeline ? history.switches.at(-1) : undefined;
  if (parting?.timeline !== asStandby.timeline || parting.timeline !== arrivals.formerStatus.extras?.timeline)
    return [];
  // A name alone does not show that the slot is a copy of the published one.
  const copies = new Set(asStandby.verdicts.filter(({ verdict }) => isSound(verdict)).map(({ slot }) => slot));
  const unused = publishedSlots(arrivals.formerStatus).filter(({ name }) => arrivals.awaited.has(name));
  const unusedCopies = unused.filter(({ name }) => copies.has(name));
  return withinCatchUp(unusedCopies.flatMap((followed) => lastAdvanceOf(followed, look, parting.lsn) ?? []));
}
