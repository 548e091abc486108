import type { WalLine } from '../../domain/lead.ts';
import { formatLsn, minLsn } from '../../domain/lsn.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';

/**
 * Why pg_rewind would leave undone changes in the data; null = it finds the right position. It takes the fork from the entries of the
 * last common timeline, although a later entry can have a lower position.
 */
export function misleadingHistory(target: WalLine, source: WalLine): string | null {
  const timelinesOf = ({ timeline, switches }: WalLine): readonly number[] => [
    ...switches.map((end) => end.timeline),
    timeline,
  ];
  const common = timelinesOf(target).findLast((timeline) => timelinesOf(source).includes(timeline));
  if (common === undefined) return null;
  const histories = [target.switches, source.switches];
  const listed = histories.flatMap((switches) => switches.find((end) => end.timeline === common)?.lsn ?? []);
  if (listed.length === 0) return null;
  const assumed = listed.reduce(minLsn);
  const fork = histories.flatMap((switches) => endOfTimeline(switches, common) ?? []).reduce(minLsn);
  return fork === assumed
    ? null
    : `the histories diverged at ${formatLsn(fork)}, but pg_rewind would go back only to ${formatLsn(assumed)}; the data must be copied again`;
}
