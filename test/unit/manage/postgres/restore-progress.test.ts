import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { recoveryEnd, replayedIn } from '../../../../src/manage/postgres/data/replay-progress.ts';
import { backupBytes } from '../../../../src/manage/postgres/files/backup-size.ts';
import { dataDirectory } from '../../../../src/postgres/files/data-directory.ts';

const mib = 2 ** 20;

describe('the size of a backup', () => {
  const label = (lsn: string): string => `START WAL LOCATION: ${lsn} (file 000000010000000000000002)\n`;
  const files =
    '"Files": [\n{ "Path": "a", "Size": 100 },\n{ "Path": "pg_wal/b", "Size": 7 },\n{ "Path": "c", "Size": 20 }\n],\n';
  const manifest = `${files}"WAL-Ranges": [\n{ "Timeline": 1, "Start-LSN": "0/2000028", "End-LSN": "0/2000100" }\n],\n`;
  const ofBackRest =
    '[backrest]\nbackrest-format=5\n\n[target:file]\npg_data/a={"repo-size":9,"size":100}\npg_tblspc/1/c={"size":20}\n';

  test.each<[string, Record<string, string>, number | null]>([
    ['of pg_basebackup', { backup_label: label('0/2000028'), backup_manifest: manifest }, 120],
    ['with half a manifest', { backup_label: label('0/2000028'), backup_manifest: files }, null],
    ['with the manifest of an earlier clone', { backup_label: label('0/9000028'), backup_manifest: manifest }, null],
    ['with the label of an earlier clone', { 'backup_label.old': label('0/2000028'), backup_manifest: manifest }, null],
    ['of pgBackRest', { 'backup.manifest': `${ofBackRest}\n[backrest]\nbackrest-checksum="a"\n` }, 120],
    ['with half a manifest of pgBackRest', { 'backup.manifest': ofBackRest }, null],
    ['without a manifest', {}, null],
  ])('%s', async (_, contents, bytes) => {
    const root = await mkdtemp(join(tmpdir(), 'slotkeeper-manifest-'));
    onTestFinished(() => rm(root, { recursive: true }));
    for (const [name, text] of Object.entries(contents)) await writeFile(join(root, name), text);
    expect(await backupBytes(dataDirectory(root))).toBe(bytes);
  });
});

test.each<[Record<string, string>, bigint | null]>([
  [{}, 9n],
  [{ recovery_target_lsn: '0/7' }, 7n],
  [{ recovery_target: 'immediate' }, 5n],
  [{ recovery_target_time: '2026-01-02 03:04:05' }, null],
  [{ recovery_target_name: 'before' }, null],
  [{ recovery_target_xid: '700' }, null],
  [{ recovery_target_timeline: '2' }, null],
])('a recovery with %j ends at %s', (settings, end) => {
  const all = new Map(Object.entries({ recovery_target_timeline: 'latest', ...settings }));
  expect(recoveryEnd(all, { backup: 5n, archive: 9n })).toBe(end);
});

test.each([
  ['postgres: startup recovering 000000010000000000000004', 32 * mib],
  ['postgres: main: startup waiting for 000000020000000000000003', 16 * mib],
  ['postgres: archiver last was 000000010000000000000004', undefined],
  ['postgres: startup', undefined],
])('the replay is measured by the title %j', (title, doneBytes) => {
  const range = { from: BigInt(32 * mib), to: null, segmentBytes: 16 * mib };
  expect(replayedIn(['postgres: checkpointer', title], range)?.doneBytes).toBe(doneBytes);
});
