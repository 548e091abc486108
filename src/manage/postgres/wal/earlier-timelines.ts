import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type DataDirectory, historyFileName } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { isPlaceholder, placeholder } from '../../../postgres/files/taken-timelines.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';

export interface HistoryFile {
  readonly timeline: number;
  readonly name: string;
  readonly bytes: Buffer;
  /** The number was skipped, and this server does not know whether another one used it. */
  readonly isPlaceholder: boolean;
}

/**
 * A history file for each number from 2 up to the one before `timeline`, newest first. `history`: the file of that timeline.
 * The files of its ancestors are derived from it, because a server that was cloned later has only placeholders for them.
 */
export async function earlierTimelines(
  directory: DataDirectory,
  timeline: number,
  history: Buffer,
): Promise<readonly HistoryFile[]> {
  const files: HistoryFile[] = [];
  for (let earlier = timeline - 1; earlier >= 2; earlier -= 1) {
    const name = historyFileName(earlier);
    const found = ancestorsFile(history, earlier) ?? (await readFile(join(directory.wal, name)).catch(nullWhenMissing));
    const real = found === null || isPlaceholder(found.toString()) ? null : found;
    files.push({ timeline: earlier, name, bytes: real ?? Buffer.from(placeholder), isPlaceholder: real === null });
  }
  return files;
}

/** A promotion copies the parent's file, and appends an empty line and the parent's entry (`writeTimeLineHistory`). */
function ancestorsFile(history: Buffer, ancestor: number): Buffer | null {
  const lines = history.toString('latin1').split('\n');
  const entry = lines.findIndex((line) => switchesIn(line)[0]?.timeline === ancestor);
  if (entry < 1) return null;
  return Buffer.from(`${lines.slice(0, entry).join('\n').replace(/\n$/, '')}\n`, 'latin1');
}
