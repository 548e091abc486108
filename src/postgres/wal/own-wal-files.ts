import { readdir } from 'node:fs/promises';
import { historyFileName, isWalFile, walFileTimeline } from '../files/data-directory.ts';

/**
 * The WAL files of a server's own history, sorted. pg_rewind deletes the history file of the timeline that it undoes, but keeps
 * the segment in which that timeline began, whose name may sort last. A backup may lack a history file too, but there no
 * earlier timeline reaches as far.
 */
export async function ownWalFiles(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder);
  const names = entries.filter(isWalFile).sort();
  const lastSegments = [...new Map(names.map((name) => [walFileTimeline(name), name.slice(8)]))];
  const undone = lastSegments
    .filter(([timeline]) => !entries.includes(historyFileName(timeline)))
    .filter(([timeline, last]) => lastSegments.some(([other, its]) => other < timeline && its >= last))
    .map(([timeline]) => timeline);
  return names.filter((name) => !undone.includes(walFileTimeline(name)));
}
