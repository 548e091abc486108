// `status` trails the consumers by up to a second, so they would get those changes again after a switchover. A primary's agent
// therefore publishes its slots' positions once more after a clean shutdown, and the promotion first advances the copies (S1.10).

import type { Status } from '../../domain/cluster.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import type { LastAdvance } from '../../domain/slot.ts';
import { freshLook, localLogical, publishedSlots } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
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
    const last = [saved, slot?.confirmedFlushLsn ?? 0n, beforeStop?.get(name) ?? 0n].reduce(maxLsn);
    if (last > position) raised.push([name, last]);
  }
  return raised.length === 0 ? status : { ...status, slots: new Map([...status.slots, ...raised]) };
}

/** The copies on this standby that are behind the last published position of their consumer. */
export function lastAdvances({ memory: { lastStatus }, ledger, local }: View): readonly LastAdvance[] {
  const look = freshLook(local);
  if (look?.role !== 'standby' || lastStatus?.extras?.timeline !== look.timeline) return [];
  return publishedSlots(lastStatus).flatMap((followed) => {
    const { name, position: target, report } = followed;
    const copy = localLogical(look, name);
    if (copy === null || copy.synced || copy.temporary || (copy.confirmedFlushLsn ?? target) >= target) return [];
    const isOfConsumer = belongsTo(ledger, followed, copy) && damageOf(followed, copy) === null;
    return isOfConsumer && report.invalidation === null ? [{ name, database: copy.database, target }] : [];
  });
}
