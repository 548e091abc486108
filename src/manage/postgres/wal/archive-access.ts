import { join } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import { redact } from '../../../base/redact.ts';
import { withTimeout } from '../../../base/with-timeout.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { privateFolder } from '../../../postgres/control/private-folder.ts';
import { makeDirectory, removeTree, writeSynced } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { type ArchiveCommands, runArchiveCommand } from './archive-commands.ts';
import { fetchFromArchive } from './archive.ts';

/** The archive of a running server. Each call throws if its command does not end in time. */
export interface ArchiveAccess {
  /** Null = `restore_command` does not return the file. An empty file is returned as such. */
  readonly get: (name: string) => Promise<Buffer | null>;
  /** Runs `archive_command`. Resolves to its error; null = it succeeded. */
  readonly put: (name: string, bytes: Buffer) => Promise<string | null>;
}

/** Works in a temporary folder, so that neither the server's archiver nor another command sees these files. */
export async function withArchive<Result>(
  work: ManagedContext,
  { commands, fileMs }: { readonly commands: ArchiveCommands; readonly fileMs: number },
  use: (archive: ArchiveAccess) => Promise<Result>,
  signal: AbortSignal,
): Promise<Result> {
  const folder = await privateFolder(work);
  const owner = privateOwnership(work.user);
  const limited = <T>(name: string, run: (limit: AbortSignal) => Promise<T>): Promise<T> => {
    const limit = withTimeout(signal, fileMs);
    return run(limit).catch((error: unknown) => {
      signal.throwIfAborted();
      throw limit.aborted ? new Error(`the archive did not answer for ${name} within ${fileMs / 1_000} s`) : error;
    });
  };
  const put = async (name: string, bytes: Buffer, limit: AbortSignal): Promise<string | null> => {
    const wal = join(folder, 'pg_wal');
    try {
      await makeDirectory(wal, owner);
      await makeDirectory(join(wal, 'archive_status'), owner);
      await writeSynced(join(wal, name), bytes, owner);
      // Tools that archive asynchronously take their work from the status files.
      await writeSynced(join(wal, 'archive_status', `${name}.ready`), '', owner);
      return await runArchiveCommand(work, commands.archive, wal, name, limit).then(
        () => null,
        (error: unknown) => {
          limit.throwIfAborted();
          return redact(describeError(error));
        },
      );
    } finally {
      await removeTree(wal);
    }
  };
  try {
    return await use({
      get: (name) =>
        limited(name, (limit) => fetchFromArchive(work, commands.restore, name, join(folder, 'fetched'), limit)),
      put: (name, bytes) => limited(name, (limit) => put(name, bytes, limit)),
    });
  } finally {
    await removeTree(folder);
  }
}
