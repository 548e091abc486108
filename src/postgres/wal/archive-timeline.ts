import type { Clock } from '../../base/clock.ts';
import { describeForeignTimeline, type ForeignTimeline, foreignTimelineFix } from '../../domain/foreign-timeline.ts';
import { hasReached, type Lsn, parseLsn } from '../../domain/lsn.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';
import { historyFileName } from '../files/data-directory.ts';
import { inEnglish, runProgram } from '../control/program.ts';
import type { ServerUser } from '../files/server-user.ts';
import type { RecoveryTarget } from '../sql/recovery-target.ts';
import { switchesIn } from '../sql/timeline-history.ts';

/** How many newer timelines are looked for. PostgreSQL itself has no limit, but so many do not appear between two looks. */
const mostTimelines = 50;

/**
 * Temporary name of the restored file. It is in the data directory, where PostgreSQL runs `restore_command`, too. With
 * one name for all processes, `doctor` could delete the agent's file before the agent has read it.
 */
const restored = `${storedFiles.archivedHistory.name}.${process.pid}`;
const restore = `cd "$1" && eval "$2" > /dev/null 2>&1 && cat ${restored}; rm -f ${restored}; exit 0`;

/** A server's timeline. `replayed`: a standby's position; null = it is a primary, whose timeline has no end yet. */
export interface TimelinePosition {
  readonly timeline: number;
  readonly replayed: Lsn | null;
}

/**
 * The archive's newest timeline, found as PostgreSQL finds it, if the server cannot continue on it; otherwise null. A standby
 * that was promoted by hand leaves such a timeline there, as does a restored backup that archives to the same place.
 */
export async function foreignTimelineIn(
  get: (name: string) => Promise<Buffer | string | null>,
  { timeline, replayed }: TimelinePosition,
): Promise<ForeignTimeline | null> {
  let newest: ForeignTimeline | null = null;
  for (let next = timeline + 1; next <= timeline + mostTimelines; next += 1) {
    const name = historyFileName(next);
    const history = (await get(name))?.toString() ?? '';
    if (history === '') break;
    newest = { name, forkedAt: endOfTimeline(switchesIn(history), timeline) };
  }
  return replayed !== null && hasReached(newest?.forkedAt, replayed) ? null : newest;
}

interface ArchivePlace {
  readonly root: string;
  readonly user: ServerUser;
  readonly clock: Clock;
}

/** Fetches history files with the `restore_command` of a running server. Empty = the command does not return the file. */
export function historyFetcher(
  restoreCommand: string,
  { root, user, clock }: ArchivePlace,
  signal: AbortSignal,
): (name: string) => Promise<string> {
  return (name) => {
    const args = ['-c', restore, 'sh', root, withNames(restoreCommand, name, restored)];
    return runProgram({ file: '/bin/sh', args, user, environment: inEnglish }, clock, signal);
  };
}

/** Why a running standby would not start again; null = no obstacle found. */
export async function foreignTimeline(
  target: RecoveryTarget,
  place: ArchivePlace,
  signal: AbortSignal,
): Promise<string | null> {
  const { restoreCommand, timeline, replayedLsn } = target;
  const replayed = replayedLsn === null ? undefined : parseLsn(replayedLsn);
  if (restoreCommand === '' || timeline === null || replayed === undefined || !target.isLatest) return null;
  const foreign = await foreignTimelineIn(historyFetcher(restoreCommand, place, signal), { timeline, replayed });
  return foreign === null
    ? null
    : `it would fail to restart: ${describeForeignTimeline(foreign)}. To fix this, ${foreignTimelineFix}`;
}

/**
 * A `restore_command` with its placeholders replaced as PostgreSQL does it. `%r` becomes the lowest possible file name,
 * so that a command that cleans up the archive deletes nothing.
 */
export function withNames(command: string, file: string, path: string): string {
  const names: Readonly<Record<string, string>> = { f: file, p: path, r: '0'.repeat(24), '%': '%' };
  return command.replaceAll(/%([fpr%])/g, (_, letter: string) => names[letter] ?? '');
}
