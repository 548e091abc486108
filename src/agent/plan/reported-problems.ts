import { leaderName } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * The problems that watchers have reported, without those that are over. A watcher withdraws a problem when its next attempt
 * succeeds, but makes that attempt only while the server is in a certain state.
 */
export function reportedProblems({ reported, local, consul: { keys } }: View): readonly Problem[] {
  const look = freshLook(local);
  const isOver = ({ code, subject }: Problem): boolean =>
    (code === 'leader_host_failed' && (keys === null || subject !== leaderName(keys))) ||
    (code === 'data_directory_unreadable' && look !== null) ||
    (code === 'timeline_history_unreadable' && look?.role === 'standby');
  return [...reported.values()].filter((problem) => !isOver(problem));
}
