import { join } from 'node:path';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { runProgram } from '../../../postgres/control/program.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { withNames } from '../../../postgres/wal/archive-timeline.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { savedStartEnvironment } from '../conf/kept-environment.ts';
import { configOptions } from '../conf/server-conf.ts';

/** How the server reaches its archive. An empty command = there is none. */
export interface ArchiveCommands {
  readonly mode: string;
  readonly archive: string;
  /** It archives with an `archive_library`, which only the server can call. */
  readonly hasLibrary: boolean;
  readonly restore: string;
}

export async function archiveCommands(work: ManagedContext, signal: AbortSignal): Promise<ArchiveCommands> {
  const major = (await majorOnDisk(work.place.directory)) ?? 0;
  const names = [
    'archive_mode',
    'archive_command',
    ...(major >= 12 ? ['restore_command'] : []),
    ...(major >= 15 ? ['archive_library'] : []),
  ];
  const values = await configuredValues(work, configOptions(work), names, signal);
  const hasLibrary = (values.get('archive_library') ?? '') !== '';
  return {
    mode: values.get('archive_mode') ?? 'off',
    archive: hasLibrary ? '' : (values.get('archive_command') ?? ''),
    hasLibrary,
    // The configuration of a primary may have no recovery settings.
    restore: work.settings.recoveryConf['restore_command'] ?? values.get('restore_command') ?? '',
  };
}

/** As the server runs it: in the data directory, and with the server's environment. `folder` has the structure of `pg_wal`. */
export async function runArchiveCommand(
  work: ManagedContext,
  command: string,
  folder: string,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  if (command === '') throw new Error('it is not set, and only the server can call an archive_library');
  const { root, wal } = work.place.directory;
  const line = withNames(command, name, join(folder === wal ? 'pg_wal' : folder, name));
  const program = {
    file: '/bin/sh',
    args: ['-c', 'cd "$PGDATA" && eval "$ARCHIVE_COMMAND"'],
    user: work.user,
    like: await savedStartEnvironment(work),
    environment: { PGDATA: root, ARCHIVE_COMMAND: line },
  };
  await runProgram(program, work.settings.clock, signal);
}
