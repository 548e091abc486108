import type { TimelineSwitch } from './local.ts';
import { type Lsn, minLsn } from './lsn.ts';

/**
 * Where a history leaves `timeline`; null = it does not list that timeline. A later entry can have a lower position: a recovery that
 * aims at a timeline and ends before its beginning still names it as the parent. The lower position then applies.
 */
export function endOfTimeline(
  switches: readonly Pick<TimelineSwitch, 'timeline' | 'lsn'>[],
  timeline: number,
): Lsn | null {
  const at = switches.findIndex((end) => end.timeline === timeline);
  return at < 0
    ? null
    : switches
        .slice(at)
        .map(({ lsn }) => lsn)
        .reduce(minLsn);
}
