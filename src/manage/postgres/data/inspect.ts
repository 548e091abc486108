import { shorten } from '../../../base/printable.ts';
import type { ControlData, DiskState } from '../../../domain/disk.ts';
import type { ConsumersOnDisk } from '../../../domain/former-primary.ts';
import { lastComplaint } from '../../../postgres/control/last-complaint.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inEnglish, programFile, runProgram } from '../../../postgres/control/program.ts';
import { parseControlData } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, namesIn } from '../../../postgres/files/data-directory.ts';
import { contentsOf, fixedEntries } from '../../../postgres/files/data-entries.ts';
import { dataIdOf } from '../../../postgres/files/data-id.ts';
import { isStandbyOnDisk, majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { historyOf } from '../../../postgres/wal/timeline-history.ts';
import { walReach, writtenEnd } from '../../../postgres/wal/written-end.ts';
import { savedPositions } from '../../../slots/postgres/look/saved-positions.ts';
import { readLastTerm } from '../files/term-file.ts';
import { unfinishedWork } from './unfinished.ts';

/** What the data directory contains. Throws when this cannot be determined, which must never be taken for an empty directory. */
export async function inspect(work: ManagedContext, signal: AbortSignal): Promise<DiskState> {
  const { settings, place } = work;
  const { directory } = place;
  const names = await namesIn(directory.root);
  if (names.length === 0) return { kind: 'empty' };
  const unfinished = await unfinishedWork(place);
  if (unfinished !== null) return { kind: 'unfinished', what: unfinished };
  const contents = await contentsOf(directory.root);
  // A WAL volume that has outlived the data is left to the copy, which checks whose it is.
  const isOnlyWal = contents.join() === 'pg_wal' && (await fixedEntries(directory.root)).has('pg_wal');
  if (contents.length === 0 || isOnlyWal) return { kind: 'empty' };
  const major = await majorOnDisk(directory);
  if (major === null) return { kind: 'foreign', what: contents.slice(0, 3).map(shorten).join(', ') };
  const control = await controlData(work, signal);
  const consumers = await consumersOnDisk(directory, major, control, timelineOf(control));
  const complaint = control.state.startsWith('shut down') ? null : await lastComplaint(work, signal);
  const walEnd = control.state === 'in production' ? await walReach(directory.wal, timelineOf(control)) : null;
  return {
    kind: 'cluster',
    control,
    ...(await dataIdOf(directory.root)),
    ...(walEnd === null ? {} : { walEnd }),
    ...(complaint === null ? {} : { complaint }),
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
export function timelineOf(control: ControlData): number {
  return Math.max(control.timeline, control.minRecoveryEndTimeline ?? 0);
}

/**
 * Reads what a rewind or a new copy destroys; null = the server has no logical slot. Whatever cannot be read stays unknown,
 * because this must not keep a server from starting.
 */
async function consumersOnDisk(
  directory: DataDirectory,
  major: number,
  control: ControlData,
  timeline: number,
): Promise<ConsumersOnDisk | null> {
  const confirmed = await savedPositions(directory, major);
  if (confirmed.size === 0) return null;
  const end =
    control.state === 'shut down' ? control.checkpointLsn : await writtenEnd(directory.wal, timeline).catch(() => null);
  return { end, confirmed };
}
