import { lstat, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * The bytes in a data directory and its tablespaces, without WAL. Another program may be writing there, so what cannot be
 * read counts as empty.
 */
export async function dataBytes(root: string): Promise<number> {
  let bytes = await bytesBelow(root, ['pg_wal']);
  // During an upgrade, a tablespace holds one directory for each major version.
  const major = (await readFile(join(root, 'PG_VERSION'), 'utf8').catch(() => null))?.trim();
  for (const oid of await namesIn(join(root, 'pg_tblspc'))) {
    const tablespace = join(root, 'pg_tblspc', oid);
    if ((await lstat(tablespace).catch(() => null))?.isSymbolicLink() !== true) continue;
    for (const name of await namesIn(tablespace))
      if (major === undefined || name.startsWith(`PG_${major}_`)) bytes += await bytesBelow(join(tablespace, name));
  }
  return bytes;
}

/** One file at a time, so that the agent's other work finds a free thread. */
async function bytesBelow(folder: string, leftOut: readonly string[] = []): Promise<number> {
  let bytes = 0;
  for (const name of await namesIn(folder)) {
    const entry = leftOut.includes(name) ? null : await lstat(join(folder, name)).catch(() => null);
    if (entry?.isDirectory() === true) bytes += await bytesBelow(join(folder, name));
    // Some backup tools first create every file at its full size, without contents.
    else if (entry?.isFile() === true && entry.blocks > 0) bytes += entry.size;
  }
  return bytes;
}

function namesIn(folder: string): Promise<readonly string[]> {
  return readdir(folder).catch(() => []);
}
