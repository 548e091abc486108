import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { parseSlotFile, withConfirmed } from '../../../postgres/files/slot-file.ts';
import { type DrilledSlot, slotPositions } from './drill-facts.ts';
import type { FileCopier } from './file-copier.ts';
import { asking, DrillLimit } from './limit.ts';

/** A state of a standby's slot with which that standby could be promoted at the end of its WAL. */
export interface HeldSlot extends DrilledSlot {
  readonly sinceMs: number;
  /** Its state file; null = the server has not saved this state yet. */
  readonly file: Buffer | null;
}

export interface Watched {
  readonly slots: readonly HeldSlot[];
  readonly end: Lsn;
}

export interface SlotWatch {
  readonly standby: Connection;
  readonly copier: FileCopier;
  readonly major: number;
  readonly names: readonly string[];
  readonly clock: Clock;
}

export function statePath(slot: string): string {
  return join('pg_replslot', slot, 'state');
}

/**
 * Reads the standby's slots again. A copy follows its consumer closely, and so has little to decode. An earlier confirmed
 * position leaves more, and stays valid while the slot retains the same WAL and catalog rows. Once it has released some, the
 * standby may remove them, so the watch begins again. A slot that is still held is the same object as before.
 */
export async function watchSlots(watch: SlotWatch, before: Watched | null, signal: AbortSignal): Promise<Watched> {
  const { slots, end, primaryTimeline } = await asking('the standby', () => watch.standby.run(slotPositions(), signal));
  if (primaryTimeline !== null)
    throw new DrillLimit('this server was promoted during the drill', 'run the drill on the host of a standby');
  const held: HeldSlot[] = [];
  for (const slot of slots.filter(({ name }) => watch.names.includes(name))) {
    const earlier = before?.slots.find((each) => each.file !== null && retainsSame(each, slot));
    held.push(earlier ?? { ...slot, sinceMs: watch.clock.monotonicMs(), file: await fileOf(watch, slot) });
  }
  return { slots: held, end };
}

function retainsSame(a: DrilledSlot, b: DrilledSlot): boolean {
  const parts = ['name', 'restartLsn', 'catalogXmin', 'invalidation', 'temporary', 'twoPhase', 'plugin'] as const;
  return parts.every((part) => a[part] === b[part]) && (a.confirmedLsn === null) === (b.confirmedLsn === null);
}

/** PostgreSQL saves a new confirmed position only at a checkpoint, and everything else just after it has changed. */
async function fileOf({ copier, major }: SlotWatch, slot: DrilledSlot): Promise<Buffer | null> {
  const file = await copier.read(statePath(slot.name));
  if (file === null) return null;
  const { restartLsn, catalogXmin, persistency } = parseSlotFile(file, major);
  const isSaved = restartLsn === slot.restartLsn && catalogXmin === slot.catalogXmin && persistency === 'persistent';
  return isSaved ? withConfirmed(file, major, slot.confirmedLsn ?? 0n) : null;
}

/** Whether a promotion keeps the slot, and so the drill needs its file. */
export function isPromotable({ temporary, confirmedLsn, invalidation }: DrilledSlot): boolean {
  return !temporary && confirmedLsn !== null && invalidation === null;
}
