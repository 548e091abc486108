import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Lsn, maxLsn, parseLsn } from '../../domain/lsn.ts';
import type { DataDirectory } from './data-directory.ts';
import { nullWhenMissing } from './durable-file.ts';

/** The start of a backup: an archive from which it can be restored contains the first WAL file. */
export interface BackupStart {
  readonly file: string;
  readonly timeline: number;
  readonly lsn: Lsn;
}

/** Null = there is no backup label: the directory is no backup, or its label has been deleted. */
export async function backupStart({ root }: DataDirectory): Promise<BackupStart | null> {
  for (const name of ['backup_label', 'backup_label.old']) {
    const text = await readFile(join(root, name), 'utf8').catch(() => '');
    const [, position = '', file = ''] = /^START WAL LOCATION: (\S+) \(file ([0-9A-F]{24})\)/m.exec(text) ?? [];
    const lsn = parseLsn(position);
    if (lsn !== undefined) return { file, timeline: Number.parseInt(file.slice(0, 8), 16), lsn };
  }
  return null;
}

/** How much is read from the end of the manifest, which says which WAL the backup needs. */
const manifestEndBytes = 65_536;

/** Where a backup ended, according to the manifest that pg_basebackup writes; null = there is no manifest. */
export async function stopInManifest({ root }: DataDirectory): Promise<Lsn | null> {
  const bytes = await readFile(join(root, 'backup_manifest')).catch(() => Buffer.alloc(0));
  const text = bytes.subarray(-manifestEndBytes).toString('latin1');
  const ends = [...text.matchAll(/"End-LSN": "([^"]+)"/g)].map(([, end = '']) => parseLsn(end) ?? 0n);
  return ends.length === 0 ? null : ends.reduce(maxLsn);
}

/** Whether no server has been started on this copy yet. PostgreSQL renames the label only after it has read the label and the slots. */
export async function isUnstartedCopy({ root }: DataDirectory): Promise<boolean> {
  return (await stat(join(root, 'backup_label')).catch(() => null)) !== null;
}

/** Like `isUnstartedCopy`, but false for the label that pg_rewind writes. */
export async function isUnstartedBackup({ root }: DataDirectory): Promise<boolean> {
  const label = await readFile(join(root, 'backup_label'), 'utf8').catch(nullWhenMissing);
  return label !== null && !/^BACKUP METHOD: pg_rewind$/m.test(label);
}
