import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../domain/stored-files.ts';
import { withNames } from './archive-timeline.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { inEnglish, runProgram } from '../control/program.ts';

/** Fetches files with the `restore_command` of a stopped server. */
export interface Archive {
  /** A WAL file or a history file; null = the command does not return it. Like PostgreSQL, this ignores the reason. */
  get(name: string): Promise<Buffer | null>;
}

const draftName = storedFiles.archiveDraft.name;

export function archiveOf(work: ManagedContext, restoreCommand: string, signal: AbortSignal): Archive {
  const { place, settings, user } = work;
  const { root, wal } = place.directory;
  const draft = join(wal, draftName);
  return {
    get: async (name) => {
      if (restoreCommand === '') return null;
      const command = withNames(restoreCommand, name, `pg_wal/${draftName}`);
      const program = { file: '/bin/sh', args: ['-c', 'cd "$1" && eval "$2"', 'sh', root, command], user };
      await rm(draft, { force: true });
      try {
        await runProgram({ ...program, environment: inEnglish }, settings.clock, signal);
        const bytes = await readFile(draft);
        return bytes.length === 0 ? null : bytes;
      } catch {
        signal.throwIfAborted();
        return null;
      } finally {
        await rm(draft, { force: true });
      }
    },
  };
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
