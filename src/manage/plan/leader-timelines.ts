import { type HistoryEntry, leaderName } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ConsulView } from '../../turn/view.ts';

/** The leader's timeline history: its timeline, and where each earlier one ended. */
export interface LeaderTimelines {
  readonly leader: string;
  readonly timeline: number;
  readonly ends: ReadonlyMap<number, Lsn>;
  /** Where its timeline begins; null = on timeline 1, or not known. */
  readonly from: Lsn | null;
}

export function areKnownTimelines(line: LeaderTimelines | Reason): line is LeaderTimelines {
  return 'ends' in line;
}

/** The leader's timeline history, or why it is not known yet. */
export function leaderTimelines(consul: ConsulView): LeaderTimelines | Reason {
  const { keys } = consul;
  const leader = keys === null ? null : leaderName(keys);
  if (keys === null || leader === null) return { code: 'no_leader' };
  const listed = keys.terms?.value?.find(({ term }) => term === keys.leader?.modifyIndex) ?? null;
  const member = keys.members.get(leader)?.value ?? null;
  if (listed === null && member?.extras === null && member.role === 'primary' && member.timeline !== null)
    return patroniTimelines(leader, member.timeline, keys.history?.value ?? []);
  const timeline = listed?.timeline ?? null;
  if (timeline === null) return { code: 'leader_timeline_unknown', leader };
  const history = keys.history?.value ?? [];
  const last = history.at(-1);
  const from = listed?.from ?? null;
  const isComplete = timeline === 1 || (last !== undefined && last.timeline < timeline);
  if (!isComplete || (from !== null && last?.lsn !== from)) return { code: 'history_missing', timeline, leader: null };
  const ends = history
    .filter((entry) => entry.timeline < timeline)
    .map((entry) => [entry.timeline, entry.lsn] as const);
  return { leader, timeline, ends: new Map(ends), from };
}

/**
 * A Patroni lists no terms. Its member key has its timeline, and the key `history` has the ends of earlier ones. Right after a
 * promotion only one of the two is up to date, so they must match.
 */
function patroniTimelines(
  leader: string,
  timeline: number,
  history: readonly HistoryEntry[],
): LeaderTimelines | Reason {
  const last = history.at(-1)?.timeline ?? 0;
  if (last !== timeline - 1) return { code: 'history_missing', timeline: Math.max(timeline, last + 1), leader };
  return { leader, timeline, ends: new Map(history.map((entry) => [entry.timeline, entry.lsn])), from: null };
}

/** The newest timeline that any leader wrote on, as far as Consul says. */
export function newestTimeline(consul: ConsulView): number {
  const listed = (consul.keys?.terms?.value ?? []).map(({ timeline }) => timeline ?? 1);
  const ended = (consul.keys?.history?.value ?? []).map(({ timeline }) => timeline + 1);
  return Math.max(1, ...listed, ...ended);
}
