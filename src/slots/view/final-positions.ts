// `status` trails the consumers by up to a second, so they would get those changes again after a switchover. A primary's agent
// therefore publishes its slots' positions once more after a clean shutdown, and the promotion first advances the copies (S1.10).

import { advanceBytes, withinCatchUp } from '../../domain/advance-cost.ts';
import type { Status } from '../../domain/cluster.ts';
import { type Lsn, maxKnownLsn, minLsn } from '../../domain/lsn.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { LastAdvance } from '../../domain/slot.ts';
import { type FollowedSlot, freshLook, localLogical, publishedSlots } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { isConsumersOwn } from './cluster-slots.ts';
import { belongsTo } from './incarnation.ts';
import { damageOf } from './verdict.ts';

type Readings = Pick<NonNullable<Memory['asPrimary']>, 'beforeStop' | 'atShutdown'>;

export function withReadings(memory: Memory, readings: Readings): Memory {
  return memory.asPrimary === null ? memory : { ...memory, asPrimary: { ...memory.asPrimary, ...readings } };
}

/** `status` with the last positions of this stopped primary; the same object if they add nothing. */
export function withFinalPositions({ memory: { asPrimary }, ledger, local }: View, status: Status): Status {
  const { atShutdown, beforeStop, polled, timeline } = asPrimary ?? {};
  if (atShutdown === undefined || polled == null || freshLook(local) !== null) return status;
  if (status.extras === null || status.extras.timeline !== timeline) return status;
  const raised: (readonly [string, Lsn])[] = [];
  for (const { name, report, position } of publishedSlots(status)) {
    const [saved, slot, known] = [atShutdown.get(name), localLogical(polled.look, name), ledger?.slots.get(name)];
    // A slot that was created again has another consumer's position.
    if (saved === undefined || known?.identity !== slot?.identity || known?.incarnation !== report.incarnation)
      continue;
    // Before PostgreSQL 17, a shutdown does not save a position that has moved alone.
    const last = maxKnownLsn(saved, slot?.confirmedFlushLsn, beforeStop?.get(name));
    if (last > position) raised.push([name, last]);
  }
  return raised.length === 0 ? status : { ...status, slots: new Map([...status.slots, ...raised]) };
}

/** The advances that a promotion of this standby begins with. */
export function lastAdvances(view: View): readonly LastAdvance[] {
  const look = freshLook(view.local);
  const end = look === null ? null : furthestOf(look);
  return end === null ? [] : withinCatchUp(lastAdvancesTo(view, end));
}

/** The advances that bring the copies on this standby to the last published positions of their consumers, at most to `limit`. */
export function lastAdvancesTo({ memory: { lastStatus }, ledger, local }: View, limit: Lsn): readonly LastAdvance[] {
  const look = freshLook(local);
  if (look?.role !== 'standby' || ledger === null || lastStatus?.extras?.timeline !== look.timeline) return [];
  return publishedSlots(lastStatus).flatMap((followed) => {
    const copy = localLogical(look, followed.name);
    if (copy === null || copy.synced || isConsumersOwn(ledger, look, copy) || !belongsTo(ledger, followed, copy))
      return [];
    return lastAdvanceOf(followed, look, limit) ?? [];
  });
}

/** Null = the slot is unusable here, or is not behind. */
export function lastAdvanceOf(followed: FollowedSlot, look: ServerLook, limit: Lsn): LastAdvance | null {
  const { name, position, report } = followed;
  const target = minLsn(position, limit);
  const copy = localLogical(look, name);
  if (copy?.confirmedFlushLsn == null || copy.confirmedFlushLsn >= target || copy.temporary) return null;
  if (report.invalidation !== null || damageOf(followed, copy) !== null) return null;
  return { name, database: copy.database, target, bytes: advanceBytes(copy.restartLsn, target) };
}
