import type { Stats } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { isPermitted } from '../../../postgres/files/unreadable-files.ts';
import type { FileCopier } from './file-copier.ts';
import { giveToServer, StandbyFailure } from './limit.ts';

export interface Entry {
  /** Relative to the data directory. */
  readonly path: string;
  /** Null = a folder. */
  readonly size: number | null;
  /** For a relation's file in a database: its path without the fork and the segment. */
  readonly relation: string | null;
}

/** Only these are copied. So no configuration, log, key or signal file of the real server gets into the copy. */
const copied = ['PG_VERSION', 'global', 'base', 'pg_xact', 'pg_multixact', 'pg_commit_ts', 'pg_twophase'];
/** Their contents are left out, but one that the standby lacks is missing in the copy too. */
const empty = [
  'pg_notify',
  'pg_replslot',
  'pg_serial',
  'pg_snapshots',
  'pg_stat',
  'pg_stat_tmp',
  'pg_subtrans',
  'pg_tblspc',
  'pg_wal',
  'pg_wal/archive_status',
];
/** Temporary files and relations, caches, and the control file, which is copied on its own. */
const skipped = /^(pgsql_tmp|t\d+_\d|pg_internal\.init|pg_control$|lost\+found$)|\.tmp$/;
const relationFile = /^((?:base|pg_tblspc)\/.*\/\d+)(?:_[a-z]+)?(?:\.\d+)?$/;

/**
 * What the throw-away server needs of a data directory, but for the WAL and the slots. A folder precedes its contents. Throws
 * StandbyFailure for a permission that the real server lacks, because the copy would have it.
 */
export async function dataEntries(root: string, major: number): Promise<readonly Entry[]> {
  const server = await stat(root);
  // Only the throw-away server is sure to use this folder.
  const entries: Entry[] = [{ path: 'pg_dynshmem', size: null, relation: null }];
  await permitted(root, join('global', 'pg_control'), server);
  for (const path of empty)
    if ((await permitted(root, path, server)) !== null) entries.push({ path, size: null, relation: null });
  for (const path of copied) await collect(root, path, entries, server);
  for (const oid of await namesIn(join(root, 'pg_tblspc'))) {
    const space = join('pg_tblspc', oid);
    entries.push({ path: space, size: null, relation: null });
    // A tablespace may also hold the files of other major versions.
    for (const name of await namesIn(join(root, space)))
      if (name.startsWith(`PG_${major}_`)) await collect(root, join(space, name), entries, server);
  }
  return entries;
}

/** The serialized snapshots, the rewrite mappings and the replication origins. Their permissions matter only to some slots. */
export async function logicalEntries(root: string): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  await collect(root, 'pg_logical', entries, null);
  return entries;
}

/** Null = it is missing. `server`: its data directory; null = do not check. */
async function permitted(root: string, path: string, server: Stats | null): Promise<Stats | null> {
  const found = await stat(join(root, path)).catch(nullWhenMissing);
  if (found === null || server === null) return found;
  const needs = found.isDirectory() ? 0o7 : /PG_VERSION$|\.map$/.test(path) ? 0o4 : 0o6;
  if (isPermitted(server, found, needs)) return found;
  throw new StandbyFailure(`the server's user lacks a permission for ${path}`, giveToServer(join(root, path)));
}

async function collect(root: string, path: string, entries: Entry[], server: Stats | null): Promise<void> {
  if (skipped.test(basename(path))) return;
  const found = await permitted(root, path, server);
  if (found?.isFile() === true)
    entries.push({ path, size: found.size, relation: relationFile.exec(path)?.[1] ?? null });
  if (found?.isDirectory() !== true) return;
  entries.push({ path, size: null, relation: null });
  for (const name of (await readdir(join(root, path)).catch(nullWhenMissing)) ?? [])
    await collect(root, join(path, name), entries, server);
}

/** `catalogs`: the relations whose contents are copied. */
export function isHollow({ relation }: Entry, catalogs: ReadonlySet<string>): boolean {
  return relation !== null && !catalogs.has(relation);
}

export function bytesToCopy(entries: readonly Entry[], catalogs: ReadonlySet<string>): number {
  return entries.reduce((sum, entry) => sum + (isHollow(entry, catalogs) ? 0 : (entry.size ?? 0)), 0);
}

/**
 * A hollow file keeps its size, because replay would otherwise fill it with real zeros up to the page that it restores. A
 * file that has vanished was dropped, which the WAL also says.
 */
export async function copyEntries(
  copier: FileCopier,
  entries: readonly Entry[],
  catalogs: ReadonlySet<string>,
  onCopied: (bytes: number) => void,
): Promise<void> {
  for (const entry of entries) {
    const { path, size } = entry;
    if (size === null) await copier.folder(path);
    else if (isHollow(entry, catalogs)) await copier.hollow(path, size);
    else if (await copier.copy(path)) onCopied(size);
  }
}

/** The space that the files below a folder take on disk. */
export async function allocatedBytes(root: string): Promise<number> {
  let bytes = 0;
  for (const entry of (await readdir(root, { withFileTypes: true }).catch(nullWhenMissing)) ?? []) {
    const path = join(root, entry.name);
    if (entry.isDirectory()) bytes += await allocatedBytes(path);
    else if (entry.isFile()) bytes += ((await stat(path).catch(nullWhenMissing))?.blocks ?? 0) * 512;
  }
  return bytes;
}
