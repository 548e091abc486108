import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { backupStart, type BackupStart } from '../../../postgres/files/backup-label.ts';
import { type DataDirectory, walFileName, walFilesIn } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing, syncDirectory } from '../../../postgres/files/durable-file.ts';
import { walPageBytes } from '../../../postgres/wal/wal-pages.ts';
import { checkpointIn, type WalPage } from '../../../postgres/wal/wal-record.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';
import { settingOf } from '../conf/setting-at-start.ts';
import { type Archive, archiveOf } from '../wal/archive.ts';

const affectedMajors: readonly number[] = [17, 18];
/** The offset of `CheckPoint.nextXid` in these versions. */
const nextXidAt = 24;

/**
 * Before the first start of a backup or a rewound directory, removes the two-phase state files of transactions that began after
 * its checkpoint. Replay prepares them again. PostgreSQL means to remove them itself, but 17 and 18 fail to, and then lose the
 * transactions (FACTS 4). If the checkpoint cannot be read, nothing is removed.
 */
export async function removeFuturePrepared(work: ManagedContext, major: number, signal: AbortSignal): Promise<void> {
  const { directory } = work.place;
  if (!affectedMajors.includes(major)) return;
  const label = await readFile(join(directory.root, 'backup_label'), 'utf8').catch(() => '');
  const checkpoint = parseLsn(/^CHECKPOINT LOCATION: (\S+)/m.exec(label)?.[1] ?? '');
  if (checkpoint === undefined) return;
  const folder = join(directory.root, 'pg_twophase');
  const files = ((await readdir(folder).catch(nullWhenMissing)) ?? []).filter((name) => /^[0-9A-F]{16}$/.test(name));
  const start = await backupStart(directory);
  if (files.length === 0 || start === null) return;
  // An invalid configuration is left to the start, which can fall back to the last working one.
  const archive = archiveOf(work, await settingOf(work, 'restore_command', signal).catch(() => ''), signal);
  const record = await readCheckpoint(directory, { ...start, checkpoint, major }, archive);
  if (record?.readBigUInt64LE(0) !== start.lsn) return;
  const nextXid = record.readBigUInt64LE(nextXidAt);
  for (const name of files) if (BigInt(`0x${name}`) >= nextXid) await rm(join(folder, name));
  await syncDirectory(folder);
}

async function readCheckpoint(
  directory: DataDirectory,
  { file, timeline, checkpoint, major }: BackupStart & { readonly checkpoint: Lsn; readonly major: number },
  archive: Archive,
): Promise<Buffer | null> {
  const [present] = await walFilesIn(directory.wal);
  const segmentBytes =
    present === undefined ? (await archive.get(file))?.length : (await stat(join(directory.wal, present))).size;
  if (segmentBytes === undefined || segmentBytes < walPageBytes) return null;
  const wal = await walSource(directory, segmentBytes);
  const pageAt = async (start: Lsn): Promise<WalPage> => {
    const bytes = await wal.read(start, walPageBytes);
    if (bytes.length > 0) return { start, bytes };
    const offset = Number(start % BigInt(segmentBytes));
    const archived = await archive.get(walFileName(timeline, start, segmentBytes));
    return { start, bytes: archived?.subarray(offset, offset + walPageBytes) ?? bytes };
  };
  const first = checkpoint - (checkpoint % BigInt(walPageBytes));
  const record = checkpointIn(checkpoint, await pageAt(first), await pageAt(first + BigInt(walPageBytes)), major);
  return typeof record === 'string' ? null : record;
}
