import { isUnstartedBackup } from '../files/backup-label.ts';
import { checkpointTimelineIn } from '../files/control-data.ts';
import { type DataDirectory, walFilesIn, walFileTimeline } from '../files/data-directory.ts';
import { historyOf } from './timeline-history.ts';

/**
 * The WAL files of a server's own history, sorted. pg_rewind leaves segments of the timeline that it undoes, whose names may
 * sort last, but deletes that timeline's history file.
 */
export async function ownWalFiles(directory: DataDirectory): Promise<readonly string[]> {
  const names = await walFilesIn(directory.wal);
  const timelines = [...new Set(names.map(walFileTimeline))].toReversed();
  if (timelines.every((timeline) => timeline === 1)) return names;
  const ofCheckpoint = await checkpointTimelineIn(directory);
  for (const newest of timelines) {
    const ancestors = (await historyOf(directory, newest)).map(({ timeline }) => timeline);
    // A server enters a timeline only with its history file. A backup without WAL gets that file at its first start.
    const isOwn = newest <= ofCheckpoint || ancestors.includes(ofCheckpoint) || (await isUnstartedBackup(directory));
    if (!isOwn) continue;
    const line = ancestors.length > 0 ? [...ancestors, newest] : timelines.filter((timeline) => timeline <= newest);
    return names.filter((name) => line.includes(walFileTimeline(name)));
  }
  return [];
}

/** The same files as `walFileSuffix` names them: without the timeline, because a position is the same in every timeline that contains it. */
export async function walFileSuffixes(directory: DataDirectory): Promise<ReadonlySet<string>> {
  return new Set((await ownWalFiles(directory)).map((name) => name.slice(8)));
}
