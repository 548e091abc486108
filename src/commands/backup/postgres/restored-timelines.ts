import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { settingOf } from '../../../manage/postgres/conf/setting-at-start.ts';
import { controlText } from '../../../manage/postgres/data/inspect.ts';
import type { Archive } from '../../../manage/postgres/wal/archive.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import type { BackupStart } from '../../../postgres/files/backup-label.ts';
import { parseControlData } from '../../../postgres/files/control-data.ts';
import {
  type DataDirectory,
  historyFileName,
  ownershipOf,
  walFileName,
} from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import { placeholder } from '../../../postgres/files/taken-timelines.ts';
import { type ArchivedTimelines, archivedTimelines } from './original-end.ts';

/**
 * The archive's timelines from that of a restored backup on. `start`: null = it has no label, like a snapshot. Throws if the
 * recovery would follow a timeline that may not be the cluster's.
 */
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
  await refuseOvertaken(work, archive, timelines, segmentBytes, signal);
  return timelines;
}

/**
 * The highest number need not be the cluster's timeline: a stray promotion takes one, too. Its sign is an older timeline that
 * reaches as far. A recent failover that lost WAL looks the same, so the operator must choose.
 */
async function refuseOvertaken(
  work: ManagedContext,
  archive: Archive,
  { found }: ArchivedTimelines,
  segmentBytes: number,
  signal: AbortSignal,
): Promise<void> {
  const newest = found.at(-1);
  if (newest === undefined) return;
  for (const { timeline, end } of found.slice(0, -1).toReversed()) {
    // The end of a timeline without any archived file is that of its first one.
    if (end < newest.end || (await archive.get(walFileName(timeline, end - 1n, segmentBytes))) === null) continue;
    if (!(await isToEndOfArchive(work, signal))) return;
    throw new Error(
      `the archive's newest timeline, ${newest.timeline}, begins at ${formatLsn(newest.from)}, but timeline ${timeline} continues to ` +
        `${formatLsn(end)}; a recovery would omit those transactions. Set recovery_target_timeline to ${timeline} if the cluster ` +
        `stayed on that timeline, or to ${newest.timeline} if it moved there, and rerun this command`,
    );
  }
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

async function isToEndOfArchive(work: ManagedContext, signal: AbortSignal): Promise<boolean> {
  if ((await settingOf(work, 'recovery_target_timeline', signal)) !== 'latest') return false;
  for (const name of targets) if ((await settingOf(work, name, signal)) !== '') return false;
  return true;
}

/** Throws if a recovery without a target has not reached the archive's newest timeline. PostgreSQL reports no error then. */
export async function refuseEarlyEnd(
  work: ManagedContext,
  { found, lacksSuccessor }: ArchivedTimelines,
  end: Lsn,
  signal: AbortSignal,
): Promise<void> {
  const newest = found.at(-1);
  if (newest === undefined || (end >= newest.from && !lacksSuccessor)) return;
  if (!(await isToEndOfArchive(work, signal))) return;
  const why =
    end < newest.from
      ? `timeline ${newest.timeline} begins at ${formatLsn(newest.from)}, and the archive lacks WAL in between`
      : `timeline ${newest.timeline} ended in a promotion, and the archive lacks the next timeline's history file`;
  throw new Error(
    `recovery ended early, at ${formatLsn(end)}: ${why}. Archive the missing files and restore the backup again, ` +
      'or rerun this command to accept the loss of later transactions',
  );
}
