import { readFile, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inEnglish, runProgram } from '../../../postgres/control/program.ts';
import { withNames } from '../../../postgres/wal/archive-timeline.ts';
import { savedStartEnvironment } from '../conf/kept-environment.ts';

/** Fetches files with the `restore_command` of a stopped server. */
export interface Archive {
  /** A WAL file or a history file; null = the command does not return it. Like PostgreSQL, this ignores the reason. */
  get(name: string): Promise<Buffer | null>;
}

const draftName = storedFiles.archiveDraft.name;

export function archiveOf(work: ManagedContext, restoreCommand: string, signal: AbortSignal): Archive {
  return {
    get: async (name) => {
      const bytes = await fetchFromArchive(work, restoreCommand, name, `pg_wal/${draftName}`, signal);
      return bytes?.length === 0 ? null : bytes;
    },
  };
}

/** Runs the command as the server does; null = it fails. `draft`: its `%p`, absolute or in the data directory. */
export async function fetchFromArchive(
  work: ManagedContext,
  restoreCommand: string,
  name: string,
  draft: string,
  signal: AbortSignal,
): Promise<Buffer | null> {
  if (restoreCommand === '') return null;
  const { place, settings, user } = work;
  const path = resolve(place.directory.root, draft);
  const args = ['-c', 'cd "$1" && eval "$2"', 'sh', place.directory.root, withNames(restoreCommand, name, draft)];
  const program = { file: '/bin/sh', args, user, like: await savedStartEnvironment(work), environment: inEnglish };
  await rm(path, { force: true });
  try {
    await runProgram(program, settings.clock, signal);
    return await readFile(path);
  } catch {
    signal.throwIfAborted();
    return null;
  } finally {
    await rm(path, { force: true });
  }
}

/**
 * The same archive, but null means that a file is really missing. Throws if the archive does not answer at all any
 * more, for example without a network. `known`: a file that it has returned before; null = there is none, and this
 * cannot be checked.
 */
export function steady(archive: Archive, known: string | null): Archive {
  return {
    get: async (name) => {
      const bytes = await archive.get(name);
      if (bytes === null && known !== null && (await archive.get(known)) === null)
        throw new Error(`${known} could be fetched from the archive earlier, but no longer can`);
      return bytes;
    },
  };
}
