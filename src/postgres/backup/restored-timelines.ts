import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { settingOf } from '../conf/setting-at-start.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { controlText } from '../data/inspect.ts';
import type { BackupStart } from '../files/backup-label.ts';
import { parseControlData } from '../files/control-data.ts';
import { type DataDirectory, historyFileName, ownershipOf } from '../files/data-directory.ts';
import { nullWhenMissing, replaceFile } from '../files/durable-file.ts';
import { placeholder } from '../files/taken-timelines.ts';
import type { Archive } from '../wal/archive.ts';
import { type ArchivedTimelines, archivedTimelines } from './original-end.ts';

/** The archive's timelines from that of a restored backup on. `start`: null = it has no label, like a snapshot. */
export async function searchTimelines(
  work: ManagedContext,
  archive: Archive,
  start: BackupStart | null,
  signal: AbortSignal,
): Promise<ArchivedTimelines> {
  const text = await controlText(work, signal);
  const { timeline, checkpointLsn } = parseControlData(text);
  const segmentBytes = Number(/^Bytes per WAL segment:\s*(\d+)/m.exec(text)?.[1]);
  const timelines = await archivedTimelines(archive, start ?? { timeline, lsn: checkpointLsn }, segmentBytes);
  if (start !== null && (await archive.get(start.file)) === null)
    throw new Error(`could not check the archive's timelines: restore_command no longer returns ${start.file}`);
  return timelines;
}

/**
 * Lets recovery pass the numbers that the archive lacks: PostgreSQL looks in `pg_wal` for a file that it cannot fetch. Resolves
 * to warnings.
 */
export async function bridgeHoles(
  directory: DataDirectory,
  { missing }: ArchivedTimelines,
): Promise<readonly string[]> {
  const names = missing.map(historyFileName);
  for (const path of names.map((name) => join(directory.wal, name)))
    if ((await stat(path).catch(nullWhenMissing)) === null)
      await replaceFile(path, placeholder, await ownershipOf(directory));
  if (names.length === 0) return [];
  return [
    `The archive lacks ${names.join(', ')}. This recovery was not limited by that, but a restore without restore-slots stops there without an error.`,
  ];
}

const targets = ['', '_lsn', '_name', '_time', '_xid'].map((kind) => `recovery_target${kind}`);

/** Throws if a recovery without a target has not reached the archive's newest timeline. PostgreSQL reports no error then. */
export async function refuseEarlyEnd(
  work: ManagedContext,
  { found, lacksSuccessor }: ArchivedTimelines,
  end: Lsn,
  signal: AbortSignal,
): Promise<void> {
  const newest = found.at(-1);
  if (newest === undefined || (end >= newest.from && !lacksSuccessor)) return;
  if ((await settingOf(work, 'recovery_target_timeline', signal)) !== 'latest') return;
  for (const name of targets) if ((await settingOf(work, name, signal)) !== '') return;
  const why =
    end < newest.from
      ? `timeline ${newest.timeline} begins at ${formatLsn(newest.from)}, and the archive lacks WAL in between`
      : `timeline ${newest.timeline} ended in a promotion, and the archive lacks the next timeline's history file`;
  throw new Error(
    `recovery ended early, at ${formatLsn(end)}: ${why}. Archive the missing files and restore the backup again, ` +
      'or rerun this command to accept the loss of later transactions',
  );
}
