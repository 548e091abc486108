import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { parseLsn } from '../../../domain/lsn.ts';
import { backupStart, isUnstartedCopy } from '../../../postgres/files/backup-label.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';

/**
 * The size without WAL of the backup that is being restored here, by its manifest. Null = there is no complete manifest of this
 * backup, or not yet.
 */
export async function backupBytes(directory: DataDirectory): Promise<number | null> {
  return (await byPgBackRest(directory)) ?? (await byBaseBackup(directory));
}

/** pgBackRest writes its manifest into the data directory before the first file, and removes it at the end. */
async function byPgBackRest({ root }: DataDirectory): Promise<number | null> {
  let [bytes, section] = [0, ''];
  for await (const line of linesOf(join(root, 'backup.manifest'))) {
    if (line.startsWith('[')) section = line;
    else if (section === '[target:file]' && !line.startsWith('pg_data/pg_wal/'))
      bytes += Number(/[{,]"size":(\d+)/.exec(line)?.[1] ?? 0);
  }
  // The checksum comes last.
  return section === '[backrest]' && bytes > 0 ? bytes : null;
}

/** A server that was once cloned keeps that manifest, and so do its backups. Only the label shows which backup this is. */
async function byBaseBackup(directory: DataDirectory): Promise<number | null> {
  const start = (await isUnstartedCopy(directory)) ? await backupStart(directory) : null;
  if (start === null) return null;
  let [bytes, isOfThisBackup] = [0, false];
  for await (const line of linesOf(join(directory.root, 'backup_manifest'))) {
    if (!line.includes('"Path": "pg_wal/')) bytes += Number(/"Size": (\d+)/.exec(line)?.[1] ?? 0);
    // The WAL ranges follow the last file.
    isOfThisBackup ||= parseLsn(/"Start-LSN": "([^"]+)"/.exec(line)?.[1] ?? '') === start.lsn;
  }
  return isOfThisBackup ? bytes : null;
}

/** Line by line, because a manifest can list millions of files. A missing file has no lines. */
async function* linesOf(path: string): AsyncIterable<string> {
  const file = await open(path).catch(() => null);
  if (file === null) return;
  try {
    yield* file.readLines({ autoClose: false });
  } finally {
    await file.close();
  }
}
