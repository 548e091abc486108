import type { Lsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Gap } from '../../domain/slot.ts';
import type { View } from '../../view/view.ts';
import { followedOnPrimary } from './status.ts';

const reasons = {
  some: 'a transaction committed before the WAL skip was complete; a consumer that was ahead of the new primary misses it',
  unknown: 'could not verify that nothing committed before the WAL skip was complete',
} as const;

/** The gaps of a write barrier that did not hold. Any consumer may be ahead of its published position, so every slot gets one (S9.10). */
export function windowGaps(view: View, look: ServerLook): readonly Gap[] {
  if (look.skipWindow === undefined) return [];
  const { from, beyond: to, slots, commits } = look.skipWindow;
  if (commits === 'none') return [];
  const promoted = new Set(slots);
  return followedOnPrimary(view, look)
    .filter(({ name }) => promoted.has(name))
    .map(({ name: slot }) => ({ slot, from, to, why: reasons[commits] }));
}

/** Whether the check of the window already settles what a consumer at this position has missed. */
export function isInCheckedWindow({ skipWindow }: ServerLook, read: Lsn): boolean {
  return skipWindow !== undefined && read <= skipWindow.beyond;
}
