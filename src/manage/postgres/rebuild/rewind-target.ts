import { isAbsolute, join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { fixedEntries, isDataFolder } from '../../../postgres/files/data-entries.ts';
import { leadsToData, linksIn } from '../../../postgres/files/links.ts';
import { moveContents } from '../data/staging.ts';

/**
 * pg_rewind deletes every file that the source lacks, also in a volume for logs or backups that is mounted in the data
 * directory. If there is one, the data is renamed into a subdirectory while `rewind` runs. That is not possible if data
 * other than WAL is on a mount of its own or behind a relative link.
 */
export async function apartFromMounts(
  work: ManagedContext,
  rewind: (pgdata: string) => Promise<unknown>,
): Promise<void> {
  const { root, wal } = work.place.directory;
  const fixed = await fixedEntries(root);
  const names = (await namesIn(root)).filter((name) => name !== 'pg_wal');
  const foreign = names.filter((name) => fixed.has(name));
  const links = (await linksIn(root)).filter((link) => leadsToData(link) && link.name !== 'pg_wal');
  if (foreign.length === 0 || foreign.some(isDataFolder) || links.some(({ text }) => !isAbsolute(text))) {
    await rewind(root);
    return;
  }
  const pgdata = join(root, storedFiles.staging.name);
  const moved = names.filter((name) => !fixed.has(name)).map((name) => join(root, name));
  await serverShell(work, 'mkdir "$2"; chmod "$(stat -c %a "$1/")" "$2"', [root, pgdata]);
  try {
    await serverShell(work, 'mv -- "$@"', [...moved, pgdata]);
    // `--config-file` names the file with `restore_command` by its usual path.
    const script = 'ln -s "$1" "$2/pg_wal"; [ ! -e "$2/$4" ] || cp -p "$2/$4" "$3/"';
    await serverShell(work, script, [wal, pgdata, root, storedFiles.upstream.name]);
    await rewind(pgdata);
  } finally {
    await serverShell(
      work,
      'rm -rf -- "$@"',
      ['pg_wal', ...foreign].map((name) => join(pgdata, name)),
    );
    await moveContents(work, pgdata, root);
  }
}
