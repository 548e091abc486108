import { currentStatus } from '../../cluster/members.ts';
import { isPast, maxKnownLsn } from '../../domain/lsn.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { detailsEveryMs, writingPollMs } from '../../domain/status-pace.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import type { Memory, View } from '../../turn/view.ts';

// A file copy can be older than every other slot of this standby. Until it arrived, the standby's feedback may have moved the
// upstream's physical slot past it, and that slot never moves back. An earlier report of the link therefore proves nothing.

/** An upstream has published a new catalog_xmin within this time. */
const publishedWithinMs = writingPollMs + detailsEveryMs;

/**
 * Records the arrival of a slot that is older than all those of the previous look. After a copy that an earlier run of the agent
 * began, there is no previous look, so any slot may be such a one.
 */
export function olderCopyAfterLook({ local, memory, nowMs }: View, look: ServerLook): Memory['olderCopy'] {
  const before = local.look === null ? null : oldestCatalogXmin(local.look);
  const now = oldestCatalogXmin(look);
  const mayBeOlder =
    local.look === null ? local.copyInterrupted : before !== null && now !== null && xidPrecedes(now, before);
  if (!mayBeOlder) return memory.olderCopy;
  return { atMs: nowMs, lsn: maxKnownLsn(0n, furthestOf(look), memory.lastStatus?.optime) };
}

/** Whether the report of this standby's link may date from before such a slot arrived. Only the leader's has a WAL position. */
export function mayPredateCopy({ consul, memory: { olderCopy }, nowMs }: View, isOfLeader: boolean): boolean {
  if (olderCopy === null || nowMs - olderCopy.atMs >= publishedWithinMs) return false;
  return !isOfLeader || !isPast(currentStatus(consul.keys)?.optime, olderCopy.lsn);
}

function oldestCatalogXmin({ slots }: ServerLook): Xid | null {
  let oldest: Xid | null = null;
  for (const { catalogXmin } of slots)
    if (catalogXmin !== null && (oldest === null || xidPrecedes(catalogXmin, oldest))) oldest = catalogXmin;
  return oldest;
}
