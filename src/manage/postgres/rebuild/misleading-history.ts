import type { WalLine } from '../../../domain/lead.ts';
import { formatLsn, type Lsn, minLsn } from '../../../domain/lsn.ts';
import { endOfTimeline } from '../../../domain/timeline-end.ts';

/**
 * Why pg_rewind would leave undone changes in the data; null = it finds the right position. It takes the fork from the entries of the
 * last common timeline, although a later entry can have a lower position. If both servers have one timeline number, it does nothing.
 */
export function misleadingHistory(target: WalLine, source: WalLine): string | null {
  const common = lastCommonTimeline(target, source);
  if (common === undefined) return null;
  if (target.timeline === source.timeline && common !== target.timeline)
    return `pg_rewind would undo nothing, because two different timelines have the number ${target.timeline}; the data must be copied again`;
  const histories = [target.switches, source.switches];
  const listed = histories.flatMap((switches) => switches.find((end) => end.timeline === common)?.lsn ?? []);
  if (listed.length === 0) return null;
  const assumed = listed.reduce(minLsn);
  const fork = histories.flatMap((switches) => endOfTimeline(switches, common) ?? []).reduce(minLsn);
  return fork === assumed
    ? null
    : `the histories diverged at ${formatLsn(fork)}, but pg_rewind would go back only to ${formatLsn(assumed)}; the data must be copied again`;
}

/** Where the first of two histories leaves their last common timeline; null = both are still on it. */
export function forkBetween(one: WalLine, other: WalLine): Lsn | null {
  const common = lastCommonTimeline(one, other) ?? 1;
  const ends = [one, other].flatMap(({ switches }) => endOfTimeline(switches, common) ?? []);
  return ends.length === 0 ? null : ends.reduce(minLsn);
}

function lastCommonTimeline(one: WalLine, other: WalLine): number | undefined {
  const ours = timelinesOf(one);
  const theirs = timelinesOf(other);
  const differing = ours.findIndex(
    ({ timeline, from }, at) => theirs[at]?.timeline !== timeline || theirs[at].from !== from,
  );
  return (differing === -1 ? ours : ours.slice(0, differing)).at(-1)?.timeline;
}

/** Two servers can use one number for different timelines, so the beginning is part of the identity. */
function timelinesOf({
  timeline: last,
  switches,
}: WalLine): readonly { readonly timeline: number; readonly from: Lsn }[] {
  const numbers = [...switches.map(({ timeline }) => timeline), last];
  return numbers.map((timeline, at) => ({ timeline, from: switches[at - 1]?.lsn ?? 0n }));
}
