import { join } from 'node:path';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { programFile, runProgram } from '../../../postgres/control/program.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';

/**
 * Syncs everything that programs with `--no-sync` have written, before the mark of unfinished work is removed. The
 * programs themselves would sync file by file. That takes seconds for the thousand small files of any cluster; syncing
 * the file system takes a moment. PostgreSQL syncs each file again when it first starts on such data, so that no failed
 * write goes unnoticed.
 */
export async function syncData(work: ManagedContext, pidFile: string, signal: AbortSignal): Promise<void> {
  const { settings, place, user } = work;
  const { root, wal } = place.directory;
  const tablespaces = join(root, 'pg_tblspc');
  const links = (await namesIn(tablespaces)).map((name) => join(tablespaces, name));
  try {
    const program = { file: '/bin/sync', args: ['-f', root, wal, ...links], user, pidFile };
    await runProgram(program, settings.clock, signal);
  } catch {
    signal.throwIfAborted();
    const args = ['--sync-only', `--pgdata=${root}`];
    await runProgram({ file: programFile(settings, 'initdb'), args, user, pidFile }, settings.clock, signal);
  }
}
