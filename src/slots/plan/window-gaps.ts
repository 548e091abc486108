import { isPast, type Lsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../domain/server.ts';
import type { Gap } from '../../domain/slot.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { inheritedWindows } from '../view/inherited-windows.ts';
import { followedOnPrimary } from './status.ts';

const reasons = {
  some: 'a transaction committed before the WAL skip was complete; a consumer that was ahead of the new primary misses it',
  unknown: 'could not verify that nothing committed before the WAL skip was complete',
} as const;

/**
 * The gaps of a write barrier that did not hold (S9.10). Any consumer may be ahead of its published position, so every slot gets
 * one. A commit in the window harms only a consumer that was ahead, so the gap is unproved for the others. If one of them resumes
 * beyond the branch point after all, `arrival-gaps.ts` records the proof.
 */
export function windowGaps(view: View, look: ServerLook): readonly Gap[] {
  // Of a promotion by another tool, long ago perhaps, only a commit is evidence. Its slots are recorded as unverified.
  const inherited = (inheritedWindows(view, look) ?? []).filter(
    ({ commits, isAnnounced }) => commits === 'some' || isAnnounced,
  );
  const windows = [...inherited, ...(look.skipWindow === undefined ? [] : [look.skipWindow])];
  return windows.flatMap(({ from, beyond: to, slots, commits }) => {
    if (commits === undefined || commits === 'none') return [];
    const promoted = new Set(slots);
    return followedOnPrimary(view, look)
      .filter(({ name }) => promoted.has(name))
      .map(({ name: slot }): Gap => {
        const gap = { slot, from, to, why: reasons[commits] };
        const isProved = commits === 'some' && wasPublishedBeyond(view, look, slot, from);
        return isProved ? gap : { ...gap, isUnproved: true };
      });
  });
}

/** Whether a former primary has published that the slot's consumer read beyond this branch point. */
function wasPublishedBeyond({ memory }: View, look: ServerLook, slot: string, branch: Lsn): boolean {
  const { promotion, lastStatus } = memory;
  const isOfFormer = lastStatus?.extras != null && lastStatus.extras.timeline < look.timeline;
  const published = isOfFormer ? lastStatus.slots : promotion?.before.published;
  return isPast(published?.get(slot), branch);
}

/** Checks the windows that earlier successors have left unchecked (S9.17). */
export function planWindowChecks(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look === null) return [];
  const { timeline } = look;
  const segmentBytes = look.settings.walSegmentBytes ?? defaultWalSegmentBytes;
  return (inheritedWindows(view, look) ?? [])
    .filter(({ commits }) => commits === undefined)
    .map(({ from, to }) => act({ kind: 'check_window', range: { timeline, segmentBytes, from, to } }));
}

/** Whether a window is still to be checked. */
export function hasUncheckedWindow(view: View, look: ServerLook): boolean {
  return inheritedWindows(view, look)?.some(({ commits }) => commits === undefined) ?? true;
}

/** Whether the check of the window already settles what a consumer at this position has missed. */
export function isInCheckedWindow({ skipWindow }: ServerLook, read: Lsn): boolean {
  return skipWindow !== undefined && read <= skipWindow.beyond;
}
