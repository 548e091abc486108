import { join } from 'node:path';
import { readFile } from 'node:fs/promises';
import type { TimelineSwitch } from '../../domain/local.ts';
import { type DataDirectory, historyFileName, namesIn, walFileTimeline } from '../files/data-directory.ts';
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

/** Like `historyOf`, but also from a descendant's file, because a server that was cloned later has a placeholder for an ancestor. */
export async function knownHistoryOf(directory: DataDirectory, timeline: number): Promise<readonly TimelineSwitch[]> {
  const own = await historyOf(directory, timeline);
  if (own.length > 0 || timeline === 1) return own;
  const listed = (await namesIn(directory.wal)).filter((name) => name.endsWith('.history')).map(walFileTimeline);
  for (const later of listed.filter((other) => other > timeline)) {
    const switches = await historyOf(directory, later);
    const at = switches.findIndex((end) => end.timeline === timeline);
    if (at >= 0) return switches.slice(0, at);
  }
  return [];
}
