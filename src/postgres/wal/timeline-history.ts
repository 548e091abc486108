import { join } from 'node:path';
import { readFile } from 'node:fs/promises';
import type { TimelineSwitch } from '../../domain/local.ts';
import { type DataDirectory, historyFileName } from '../files/data-directory.ts';
import { isMissing } from '../files/durable-file.ts';
import { switchesIn } from '../sql/timeline-history.ts';

export async function historyOf(directory: DataDirectory, timeline: number): Promise<readonly TimelineSwitch[]> {
  try {
    return switchesIn(await readFile(join(directory.wal, historyFileName(timeline)), 'utf8'));
  } catch (error) {
    // Timeline 1 has no history file.
    if (isMissing(error)) return [];
    throw error;
  }
}
