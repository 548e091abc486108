import type { Reason } from '../../domain/reason.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { areKnownTimelines, leaderTimelines, type LeaderTimelines } from './leader-timelines.ts';
import { isInDoubt } from './remote-line.ts';
import { leaderSource } from './source.ts';

// With `max_timelines_history` the key `history` lacks the oldest timelines. That is no evidence that data on one of them has
// diverged, so the leader's server is asked for its whole history.

/** The wait after an answer that did not match the keys. */
const againAfterMs = 2_000;

/** The leader's timeline history, back to `timeline` at least, or why it is not known yet. */
export function leaderTimelinesSince(view: View, timeline: number): LeaderTimelines | Reason {
  const line = leaderTimelines(view.consul);
  if (!areKnownTimelines(line) || !isCutOff(line, timeline)) return line;
  return wholeHistory(view, line) ?? { code: 'history_missing', timeline, leader: line.leader };
}

/** Reads the leader's history if the data here may be older than the key's. */
export function planLeaderHistory(view: View): readonly Intent[] {
  const { disk } = view.local;
  const data = freshLook(view.local) ?? (disk?.kind === 'cluster' ? disk.control : null);
  if (data === null || standbyClusterOf(view) !== null || !isInDoubt(view)) return [];
  const line = leaderTimelines(view.consul);
  if (!areKnownTimelines(line) || !isCutOff(line, data.timeline) || wholeHistory(view, line) !== null) return [];
  const source = leaderSource(view)?.source;
  const isDue = view.nowMs - (view.memory.lead.data.remoteLine?.atMs ?? -Infinity) >= againAfterMs;
  return source === undefined || !isDue
    ? []
    : [act({ kind: 'read_line', source, systemIdentifier: data.systemIdentifier })];
}

/** Whether data on this timeline cannot be judged, because the key lacks the timeline and the leader's server has not answered. */
export function isHistoryUnavailable(view: View, timeline: number): boolean {
  const line = leaderTimelines(view.consul);
  const isNeeded = areKnownTimelines(line) && isCutOff(line, timeline) && wholeHistory(view, line) === null;
  return isNeeded && view.failures.has('read_line');
}

function isCutOff({ ends }: LeaderTimelines, timeline: number): boolean {
  return ends.size > 0 && [...ends.keys()].every((listed) => listed > timeline);
}

/** The history that a server has reported, if it ends as the key does. */
function wholeHistory({ memory }: View, line: LeaderTimelines): LeaderTimelines | null {
  const read = memory.lead.data.remoteLine?.line;
  if (read?.timeline !== line.timeline) return null;
  const ends = new Map(read.switches.map(({ timeline, lsn }) => [timeline, lsn]));
  return [...line.ends].every(([timeline, lsn]) => ends.get(timeline) === lsn) ? { ...line, ends } : null;
}
