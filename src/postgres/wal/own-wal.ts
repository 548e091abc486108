import type { WalLine } from '../../domain/lead.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';
import { isUnstartedBackup } from '../files/backup-label.ts';
import { redoPointIn } from '../files/control-data.ts';
import { type DataDirectory, walFilesIn, walFileStart, walFileTimeline } from '../files/data-directory.ts';
import { timelineOfFile } from './copy-wal.ts';
import { knownHistoryOf } from './timeline-history.ts';

/** The newest timeline of a server, and the sorted files of its history. Without a history file `switches` is empty. */
export interface OwnWal extends WalLine {
  readonly names: readonly string[];
}

/** pg_rewind leaves segments of the timeline that it undoes, so the last name in `pg_wal` need not be the server's. */
export async function ownWal(directory: DataDirectory): Promise<OwnWal> {
  const files = await walFilesIn(directory.wal);
  const timelines = [...new Set(files.map(walFileTimeline))].toReversed();
  if (timelines.every((timeline) => timeline === 1)) return { timeline: 1, switches: [], names: files };
  const redo = await redoPointIn(directory);
  for (const timeline of timelines) {
    const switches = await knownHistoryOf(directory, timeline);
    const hasCheckpoint = (endOfTimeline(switches, redo.timeline) ?? -1n) >= redo.lsn;
    // A server enters a timeline only if its history contains the last checkpoint. A backup without WAL has no history file yet.
    if (timeline > redo.timeline && !hasCheckpoint && !(await isUnstartedBackup(directory))) continue;
    const ancestors = switches.length > 0 ? switches.map((end) => end.timeline) : timelines;
    const isOwn = (other: number): boolean => other === timeline || (other < timeline && ancestors.includes(other));
    return { timeline, switches, names: files.filter((name) => isOwn(walFileTimeline(name))) };
  }
  return { timeline: redo.timeline, switches: [], names: [] };
}

/** The files that decoding reads. From the segment in which a timeline ends, those are its successor's. */
export async function decodedWalFiles(directory: DataDirectory, segmentBytes: number): Promise<readonly string[]> {
  const own = await ownWal(directory);
  const isRead = (name: string): boolean =>
    walFileTimeline(name) === timelineOfFile(walFileStart(name, segmentBytes), segmentBytes, own);
  return own.switches.length === 0 ? own.names : own.names.filter(isRead);
}

/** The same files as `walFileSuffix` names them, without the timeline. */
export async function walFileSuffixes(directory: DataDirectory, segmentBytes: number): Promise<ReadonlySet<string>> {
  return new Set((await decodedWalFiles(directory, segmentBytes)).map((name) => name.slice(8)));
}
