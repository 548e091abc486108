import { constants, type Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import type { UnreadableFile } from '../../domain/unreadable-file.ts';
import { type DataDirectory, isWalFile, namesIn, walFileStart } from './data-directory.ts';
import { nullWhenMissing } from './durable-file.ts';

const { R_OK, W_OK, X_OK } = constants;
const lastLsn = 2n ** 64n - 1n;

/**
 * Of the files that decoding from `from` may open, the newest that the server's user lacks a permission for; null = there is
 * none. Such a file is usually one that root has put back by hand.
 */
export async function newestUnreadable(
  directory: DataDirectory,
  from: Lsn,
  segmentBytes: number,
): Promise<UnreadableFile | null> {
  const server = await stat(directory.root);
  const isDenied = async (path: string, needs: number): Promise<boolean> => {
    const found = await stat(path).catch(nullWhenMissing);
    return found !== null && !isPermitted(server, found, needs);
  };
  for (const folder of [dirname(directory.snapshots), directory.snapshots, directory.mappings])
    if (await isDenied(folder, R_OK | W_OK | X_OK))
      return { path: relative(directory.root, folder), neededUpTo: lastLsn };
  const files: (UnreadableFile & { readonly needs: number })[] = [];
  const add = (folder: string, name: string, neededUpTo: Lsn | undefined): void => {
    // PostgreSQL opens a snapshot or mapping for writing in order to sync it, and panics if it cannot.
    const needs = folder === directory.wal ? R_OK : R_OK | W_OK;
    if (neededUpTo !== undefined && neededUpTo >= from) files.push({ path: join(folder, name), neededUpTo, needs });
  };
  const inWal = await namesIn(directory.wal);
  for (const name of inWal.filter(isWalFile))
    add(directory.wal, name, walFileStart(name, segmentBytes) + BigInt(segmentBytes - 1));
  // The history of the next timeline is made from the newest one.
  for (const name of inWal.filter((each) => each.endsWith('.history')).slice(-1)) add(directory.wal, name, lastLsn);
  for (const name of await namesIn(directory.snapshots))
    add(directory.snapshots, name, positionIn(name, /^(\w+)-(\w+)\.snap$/));
  for (const name of await namesIn(directory.mappings)) add(directory.mappings, name, mappingPosition(name));
  for (const { path, neededUpTo, needs } of files.sort((a, b) => Number(b.neededUpTo - a.neededUpTo)))
    if (await isDenied(path, needs)) return { path: relative(directory.root, path), neededUpTo };
  return null;
}

/** The position of the rewrite that a file in `pg_logical/mappings` describes. */
export function mappingPosition(name: string): Lsn | undefined {
  return positionIn(name, /^map-\w+-\w+-(\w+)_(\w+)-/);
}

function positionIn(name: string, pattern: RegExp): Lsn | undefined {
  const [, high, low] = pattern.exec(name) ?? [];
  return high === undefined || low === undefined ? undefined : parseLsn(`${high}/${low}`);
}

/** By the file's mode, because this process may be root. The server runs as the owner of its data directory. */
export function isPermitted(server: Pick<Stats, 'uid' | 'gid'>, { uid, gid, mode }: Stats, needs: number): boolean {
  return ((mode >> (uid === server.uid ? 6 : gid === server.gid ? 3 : 0)) & needs) === needs;
}
