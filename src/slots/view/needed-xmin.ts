// Which catalog rows a copy needs, where that is less than its `catalog_xmin` shows (S2.14.2).
//
// PostgreSQL creates a synchronized copy with the oldest `catalog_xmin` on the standby. If there is no snapshot at the start of the
// primary's slot, `pg_replication_slots` shows that value until the consumer passes another record of the running transactions.
// Feedback and recovery conflicts use the `catalog_xmin` of the primary's slot from the first synchronization on. So the link
// passes the value shown, although the copy is sound.
//
// What a slot needs depends only on its position, because changes before it are not decoded. So a position and a `catalog_xmin`
// that the primary has published together also hold for every copy that has reached that position.

import { hasReached } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import type { FollowedSlot } from '../../turn/select.ts';
import type { CatalogNeed, View } from '../../turn/view.ts';
import { methodOf } from './method.ts';

/** The oldest transaction whose catalog rows the copy needs. `shown` is its `catalog_xmin`. */
export function neededXmin(copy: LogicalSlot, shown: Xid, need: CatalogNeed | undefined): Xid {
  const applies = need !== undefined && hasReached(copy.confirmedFlushLsn, need.position);
  return applies && xidPrecedes(shown, need.catalogXmin) ? need.catalogXmin : shown;
}

/**
 * The need to remember for a copy. There is none unless PostgreSQL keeps synchronizing it: after a restart, recovery conflicts
 * use the value shown until the next synchronization.
 */
export function needAfter(
  view: View,
  look: ServerLook,
  followed: FollowedSlot,
  copy: LogicalSlot,
  before: CatalogNeed | undefined,
): CatalogNeed | undefined {
  const shown = copy.catalogXmin;
  if (shown === null || !copy.synced || look.settings.syncReplicationSlots !== true) return undefined;
  if (methodOf(view, look, followed) !== 'native') return undefined;
  const { position } = followed;
  const { catalogXmin } = followed.report;
  const kept = before !== undefined && xidPrecedes(shown, before.catalogXmin) ? before : undefined;
  if (catalogXmin === null || !xidPrecedes(kept?.catalogXmin ?? shown, catalogXmin)) return kept;
  // A copy may always trail a consumer that moves, so a need is not replaced by one that it has yet to reach.
  return kept === undefined || hasReached(copy.confirmedFlushLsn, position) ? { position, catalogXmin } : kept;
}
