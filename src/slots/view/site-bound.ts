import { boundOfSite } from '../../cluster/site-bound.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { View } from '../../turn/view.ts';

/** How far consumers of the other site may have read by now; null = this cluster does not follow that site's slots. */
export function estimatedBeyond({ memory, nowWallMs }: View): Lsn | null {
  const status = memory.lastStatus;
  return status === null ? null : boundOfSite(status, nowWallMs, memory.lead.data.remoteSlots?.atWallMs);
}

/** The position of `promote-cluster --beyond`. It applies until the promoted server has published its own timeline. */
export function requestedBeyond({ consul, memory }: View): Lsn | null {
  const request = consul.keys?.slotRequests?.value?.beyond;
  return request !== undefined && request.timeline === memory.lastStatus?.extras?.timeline ? request.lsn : null;
}
