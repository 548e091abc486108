import { currentStatus } from '../../cluster/members.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import { holdsLeader, isTransient, physicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { standbyClusterOf } from '../view/standby-cluster.ts';

// A declared physical slot keeps the xmin of its last client. When its server becomes a standby, feedback passes that xmin to
// the new primary, where it blocks VACUUM (FACTS 2).

/** A standby that is alive reconnects within `wal_retrieve_retry_interval`, five seconds by default. */
const reconnectMs = 15_000;

/** This standby's declared slots that hold an xmin for a client that has moved on. */
export function slotsOfDepartedClients(view: View, look: ServerLook): readonly PhysicalSlot[] {
  if (look.role !== 'standby' || view.consul.contact.kind !== 'good') return [];
  const onLeader = holdsLeader(view) ? undefined : currentStatus(view.consul.keys)?.extras?.physical;
  return physicalSlots(look)
    .filter(({ active, xmin, catalogXmin }) => !active && (xmin !== null || catalogXmin !== null))
    .filter(({ name }) => view.config?.slots.get(name)?.type === 'physical')
    .filter((slot) => !isTransient(slot))
    .filter(
      (slot) =>
        onLeader?.get(slot.name)?.active === true ||
        slot.name === slotOfPromotedSite(view, look) ||
        stoppedAtSiteChange(view, look, slot),
    );
}

/** The slot of the site that followed this cluster and is now followed by it; null = none, or not known. */
export function slotOfPromotedSite(view: View, look: ServerLook): string | null {
  const noted = view.consul.keys?.slotRequests?.value?.siteSlot;
  return noted !== undefined && noted.timeline === succeededTimeline(view, look) ? noted.slot : null;
}

/** This cluster's last own timeline, if this server now streams a later one from another site; otherwise null. */
function succeededTimeline(view: View, look: ServerLook): number | null {
  if (standbyClusterOf(view) === null || look.receiver?.status !== 'streaming') return null;
  const own = view.consul.keys?.terms?.value?.at(-1)?.timeline ?? null;
  return own !== null && own < look.timeline ? own : null;
}

/**
 * A demotion by `edit-config` does not name the other site's slot. It is then the one whose client was streaming and up to date
 * when this server stopped as the primary, and has not come back for the new timeline.
 */
function stoppedAtSiteChange(view: View, look: ServerLook, { name, restartLsn }: PhysicalSlot): boolean {
  const { asPrimary } = view.memory;
  const timeline = succeededTimeline(view, look);
  if (asPrimary?.timeline !== timeline || asPrimary.polled === null || restartLsn === null) return false;
  if (view.consul.keys?.slotRequests?.value?.siteSlot?.timeline === timeline) return false;
  const last = asPrimary.polled.look;
  const wasStreaming = physicalSlots(last).some((slot) => slot.name === name && slot.active);
  const end = asPrimary.end ?? last.currentLsn;
  if (end === null) return false;
  const distance = Number(restartLsn - end);
  const streamsSinceMs = look.receiver?.sinceWallMs ?? 0;
  const isAtEnd = distance <= shutdownBytes && -distance < defaultWalSegmentBytes;
  return wasStreaming && isAtEnd && streamsSinceMs > 0 && view.nowWallMs - streamsSinceMs >= reconnectMs;
}

/** Room for the records that a shutdown writes. */
const shutdownBytes = 1_024;
