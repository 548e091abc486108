import { ofPresentCluster } from '../../cluster/upgrades.ts';
import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Unverified } from '../../domain/former-primary.ts';
import type { ServerLook } from '../../domain/server.ts';
import { beginningOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { writableAt } from './arrival-gaps.ts';
import { finalPosition } from './unverified.ts';

/**
 * What to record about a timeline that began without an agent, by a restore or a promotion. Its consumers may have arrived
 * unseen. Null = there is nothing to record.
 */
export function unseenPromotion(
  view: View,
  look: ServerLook,
): Pick<SlotHistoryEntry, 'unverified' | 'writableFrom'> | null {
  const { promotion, lastSlotHistory } = view.memory;
  if (look.role !== 'primary' || look.timeline === 1 || promotion !== null) return null;
  const recorded = ofPresentCluster(lastSlotHistory, view.consul.keys, view.nowWallMs);
  if (recorded.some(({ timeline }) => timeline === look.timeline)) return null;
  const unverified = slotsInDoubt(view, look);
  return unverified === null || unverified.slots.length === 0 ? null : { unverified, ...writableAt(view, look, null) };
}

function slotsInDoubt(view: View, look: ServerLook): Unverified | null {
  const { memory, local } = view;
  if (look.skipWindow?.isRestore === true) return { timeline: look.timeline - 1, slots: look.skipWindow.slots };
  const status = memory.arrivals?.formerStatus ?? memory.lastStatus;
  if (status?.extras == null || status.extras.timeline >= look.timeline) return null;
  const end = finalPosition(view, look, status);
  if (end !== null && end <= (beginningOf(local, look) ?? 0n)) return null;
  return { timeline: status.extras.timeline, slots: [...status.extras.logical.keys()] };
}
