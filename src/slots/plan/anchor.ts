// How long the anchor stays, once `native-orphans.ts` has created it.

import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { xidPrecedes } from '../../domain/xid.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { followedByName, syncedSlots } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { hasRoom } from './budget.ts';
import { dropUnused } from './drop-unused.ts';
import { isMakingWay, isWhole, type WholeSlot } from './native-orphans.ts';

/**
 * How long the anchor is kept while the awaited slots here do not change, because it holds back WAL and catalog rows. Progress of
 * the primary's slots does not extend this: a slot whose consumer moves needs no anchor.
 */
const anchorForMs = 60_000;

/** Keeps the anchor while it holds something for a slot that PostgreSQL has created, or has yet to create. */
export function planAnchor(view: View, look: ServerLook, anchor: LogicalSlot): readonly Intent[] {
  if (isMakingWay(view, look)) return [];
  const drop = dropUnused(view, anchor, { code: 'template_unneeded' });
  // It must not occupy the last free slot, which is needed to create a copy or to read one.
  if (!hasRoom(look, 1) || !isWhole(anchor)) return [drop];
  const { waiting } = view.memory.native;
  if (waiting.slots.size > 0 && view.nowMs - waiting.sinceMs < anchorForMs) return [];
  const copies = syncedSlots(look)
    .filter(isWhole)
    .filter((copy) => reliesOn(view, copy, anchor));
  return copies.length === 0 ? [drop] : writeSnapshots(view.memory, anchor, copies);
}

/**
 * Whether only the anchor protects the catalog_xmin of this copy (S4.16.1). PostgreSQL creates a copy with the oldest one on the
 * standby. Without a snapshot at its start, the copy keeps that until its consumer moves on, but sends the newer one of the
 * primary's slot as feedback. After a restart the older one applies again, and the replay of a VACUUM would invalidate the copy.
 */
function reliesOn(view: View, copy: WholeSlot, { catalogXmin }: WholeSlot): boolean {
  const onPrimary = followedByName(view).get(copy.name)?.report.catalogXmin ?? catalogXmin;
  return copy.catalogXmin === catalogXmin && xidPrecedes(catalogXmin, onPrimary);
}

/**
 * One advance past the start of the copies writes their snapshots, and the next synchronization then corrects their catalog_xmin.
 * An anchor that does not start before them cannot do that, and stays until their consumers move.
 */
function writeSnapshots(memory: Memory, anchor: WholeSlot, copies: readonly WholeSlot[]): readonly Intent[] {
  const isAdvanced = memory.slots.get(anchor.name)?.lastAdvance != null;
  if (isAdvanced || copies.some(({ restartLsn }) => restartLsn <= anchor.restartLsn)) return [];
  const target = copies.reduce((last: Lsn, copy) => maxLsn(last, copy.confirmedFlushLsn), anchor.confirmedFlushLsn);
  return [act({ kind: 'advance_logical_slot', slot: anchor.name, database: anchor.database, target })];
}
