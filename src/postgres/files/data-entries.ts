import { readFile, readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { ownPrefix } from '../../domain/stored-files.ts';
import { nullWhenMissing } from './durable-file.ts';

export const lostAndFound = 'lost+found';

/** Whether an entry of a data directory is one of PostgreSQL's own directories, as opposed to one for logs or keys. */
export function isDataFolder(name: string): boolean {
  return /^(base|global|pg_(wal|xact|commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|subtrans|tblspc|twophase))$/.test(
    name,
  );
}

/** Whether PostgreSQL or slotkeeper has created an entry of a WAL directory. */
export function isWalEntry(name: string): boolean {
  const ofPostgres = /^([0-9A-F]{24}|[0-9A-F]{8}\.history|archive_status$|summaries$|xlogtemp\.|RECOVERY|pgsql_tmp)/;
  return ofPostgres.test(name) || name.startsWith(ownPrefix);
}

/** The mount points below a directory, relative to it. Device numbers would not reveal bind mounts. */
export async function mountsBelow(root: string): Promise<readonly string[]> {
  const prefix = `${(await realpath(root).catch(nullWhenMissing)) ?? root}/`;
  const table = (await readFile('/proc/self/mountinfo', 'utf8').catch(nullWhenMissing)) ?? '';
  return table
    .split('\n')
    .map((line) => line.split(' ')[4] ?? '')
    .map((path) => path.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8))))
    .filter((path) => path.startsWith(prefix))
    .map((path) => path.slice(prefix.length));
}

/** The entries that stay when the data is deleted: `lost+found`, and those that are or contain a mount point. */
export async function fixedEntries(root: string): Promise<ReadonlySet<string>> {
  return new Set([lostAndFound, ...(await mountsBelow(root)).map((path) => path.split('/')[0] ?? path)]);
}

/** The entries because of which a data directory does not count as empty. */
export async function contentsOf(root: string): Promise<readonly string[]> {
  const fixed = await fixedEntries(root);
  const contents: string[] = [];
  for (const name of (await readdir(root).catch(nullWhenMissing)) ?? []) {
    if (name.startsWith(ownPrefix)) continue;
    const isBare =
      fixed.has(name) &&
      (!isDataFolder(name) || !(await readdir(join(root, name))).some((entry) => isDataIn(name, entry)));
    if (!isBare) contents.push(name);
  }
  return contents.sort();
}

/** Whether an entry belongs to the cluster, in one of its directories that is a link or a mount point. */
export function isDataIn(folder: string, entry: string): boolean {
  if (folder === 'base') return /^(\d+|pgsql_tmp)$/.test(entry);
  return folder === 'pg_wal' ? isWalEntry(entry) : entry !== lostAndFound;
}
