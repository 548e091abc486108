import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { shorten } from '../../base/printable.ts';
import type { ControlData, DiskState } from '../../domain/disk.ts';
import type { TimelineSwitch } from '../../domain/local.ts';
import { type DataDirectory, historyFileName } from '../files/data-directory.ts';
import { isMissing } from '../files/durable-file.ts';
import { switchesIn } from '../sql/timeline-history.ts';
import { consumersOnDisk } from './consumers-on-disk.ts';
import { parseControlData } from './control-data.ts';
import type { ManagedContext } from './managed-context.ts';
import { inEnglish, programFile, runProgram } from './program.ts';
import { isStandbyOnDisk, majorOnDisk } from './recovery-signal.ts';
import { readLastTerm } from './term-file.ts';
import { unfinishedWork } from './unfinished.ts';
import { contentsOf } from './data-entries.ts';

/** What the data directory contains. Throws when this cannot be determined, which must never be taken for an empty directory. */
export async function inspect(work: ManagedContext, signal: AbortSignal): Promise<DiskState> {
  const { settings, place } = work;
  const { directory } = place;
  const names = await namesIn(directory.root);
  if (names.length === 0) return { kind: 'empty' };
  const unfinished = await unfinishedWork(place);
  if (unfinished !== null) return { kind: 'unfinished', what: unfinished };
  const contents = await contentsOf(directory.root);
  if (contents.length === 0) return { kind: 'empty' };
  const major = await majorOnDisk(directory);
  if (major === null) return { kind: 'foreign', what: contents.slice(0, 3).map(shorten).join(', ') };
  const control = await controlData(work, signal);
  const consumers = await consumersOnDisk(directory, major, control, timelineOf(control));
  return {
    kind: 'cluster',
    control,
    isStandby: await isStandbyOnDisk(directory, major),
    isCopy: names.includes('backup_label'),
    ...(consumers === null ? {} : { consumers }),
    ...(await readLastTerm(directory, settings.member)),
    switches: (await historyOf(directory, timelineOf(control))).map(({ timeline, lsn }) => ({ timeline, lsn })),
  };
}

export async function controlData(work: ManagedContext, signal: AbortSignal): Promise<ControlData> {
  return parseControlData(await controlText(work, signal));
}

/** What pg_controldata prints, in English. */
export function controlText({ settings, place, user }: ManagedContext, signal: AbortSignal): Promise<string> {
  const file = programFile(settings, 'pg_controldata');
  const program = { file, args: [place.directory.root], user, environment: inEnglish };
  return runProgram(program, settings.clock, signal);
}

/**
 * The timeline that the server was on. After a promotion, the latest checkpoint has the old timeline until the next
 * checkpoint. The minimum recovery point already has the new one.
 */
function timelineOf(control: ControlData): number {
  return Math.max(control.timeline, control.minRecoveryEndTimeline ?? 0);
}

/** Names in a directory; none where there is no directory. */
export async function namesIn(path: string): Promise<readonly string[]> {
  try {
    return (await readdir(path)).sort();
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

export async function historyOf(directory: DataDirectory, timeline: number): Promise<readonly TimelineSwitch[]> {
  try {
    return switchesIn(await readFile(join(directory.wal, historyFileName(timeline)), 'utf8'));
  } catch (error) {
    // Timeline 1 has no history file.
    if (isMissing(error)) return [];
    throw error;
  }
}
