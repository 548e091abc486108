import { constants } from 'node:fs';
import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { PromotionObstacle } from '../../../domain/promotion-obstacle.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../../domain/server.ts';
import { isTemplateName } from '../../../domain/template.ts';
import { majorOf } from '../../../domain/version.ts';
import { type DataDirectory, namesIn, walFileName } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { freeBytesIn } from '../../../postgres/files/free-space.ts';
import { isPermitted } from '../../../postgres/files/unreadable-files.ts';

const { R_OK, W_OK, X_OK } = constants;

/** For the other files that a promotion and its checkpoint write. */
const spareBytes = 4 * 2 ** 20;

export async function diskObstacles(
  { root }: DataDirectory,
  { settings }: ServerLook,
): Promise<readonly PromotionObstacle[]> {
  // The new timeline begins with a copy of the last WAL file. `wal_skip_limited` reports too little room for more.
  const needs = { pg_wal: (settings.walSegmentBytes ?? defaultWalSegmentBytes) + spareBytes, base: spareBytes };
  for (const [path, bytes] of Object.entries(needs)) {
    const found = await statfs(join(root, path)).catch(nullWhenMissing);
    // Some file systems report no sizes, or no inodes.
    if (found === null || found.blocks === 0) continue;
    if (freeBytesIn(found) < bytes || (found.files > 0 && found.ffree < 16))
      return [{ kind: 'disk', path, neededBytes: bytes }];
  }
  return [];
}

/** The end of recovery, the checkpoint after it, or the next start lists or writes each of these. */
const folders: readonly string[] = [
  ...['base', 'global', 'pg_commit_ts', 'pg_replslot', 'pg_subtrans', 'pg_tblspc', 'pg_twophase', 'pg_xact'],
  ...['pg_logical', 'pg_logical/mappings', 'pg_logical/snapshots', 'pg_wal'],
  ...['pg_multixact', 'pg_multixact/members', 'pg_multixact/offsets'],
];

/** It also reads and writes the last file in each of these. True = the folder always has one. */
const statusFolders = { pg_xact: true, 'pg_multixact/offsets': true, pg_subtrans: false };

const originsFile = 'replorigin_checkpoint';
const slotsInRound = 10;

/** The first folder or file that a promotion needs and cannot use. `round` counts the calls, which take turns with the slots. */
export async function fileObstacles(
  directory: DataDirectory,
  look: ServerLook,
  round: number,
): Promise<readonly PromotionObstacle[]> {
  const server = await stat(directory.root);
  for await (const [path, needs] of neededPaths(directory, look, round)) {
    const found = await stat(join(directory.root, path)).catch(nullWhenMissing);
    if (found === null) return [{ kind: 'missing', path }];
    if (!isPermitted(server, found, needs)) return [{ kind: 'denied', path }];
  }
  return [];
}

/** Each folder comes before its contents, which cannot be listed if it is not accessible. */
async function* neededPaths(
  { root, wal }: DataDirectory,
  { slots, receiver, versionNum, replayedLsn, timeline, settings }: ServerLook,
  round: number,
): AsyncGenerator<readonly [path: string, needs: number]> {
  for (const folder of folders) yield [folder, R_OK | W_OK | X_OK];
  for (const file of ['global/pg_control', 'postmaster.pid']) yield [file, R_OK | W_OK];
  for (const [folder, hasFile] of Object.entries(statusFolders)) {
    const last = (await namesIn(join(root, folder))).at(-1);
    if (last !== undefined || hasFile) yield [`${folder}/${last ?? '*'}`, R_OK | W_OK];
  }
  // A checkpoint opens the old file when it replaces it.
  if ((await namesIn(join(root, 'pg_logical'))).includes(originsFile)) yield [`pg_logical/${originsFile}`, R_OK | W_OK];
  const from = (round % Math.ceil(slots.length / slotsInRound)) * slotsInRound;
  const stored = await namesIn(join(root, 'pg_replslot'));
  for (const { name, type, temporary } of slots.slice(from, from + slotsInRound)) {
    // A slot without its folder stops neither a promotion nor a start. It is gone after that start, which loses a consumer's changes.
    const isNeeded = stored.includes(name) || (type === 'logical' && !isTemplateName(name));
    if (isNeeded && !temporary) yield [`pg_replslot/${name}`, R_OK | W_OK | X_OK];
  }
  // A promotion removes or renames these two, but it has ended the stream by then.
  if (receiver?.status !== 'streaming' || replayedLsn === null) return;
  if (majorOf(versionNum) >= 12) yield ['standby.signal', 0];
  const segment = walFileName(timeline, replayedLsn - 1n, settings.walSegmentBytes ?? defaultWalSegmentBytes);
  const ofAnyTimeline = (await namesIn(wal)).findLast((name) => name.slice(8) === segment.slice(8));
  yield [`pg_wal/${ofAnyTimeline ?? segment}`, R_OK];
}
