import { basename, isAbsolute, join } from 'node:path';
import process from 'node:process';
import { storedFiles } from '../../domain/stored-files.ts';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { lastStartOn } from '../files/last-start.ts';
import { serverUserOf } from '../files/server-user.ts';
import type { ControlSettings } from '../settings.ts';
import { binDirOnPath } from './installed.ts';
import type { ServerStart } from './postmaster.ts';
import type { StartEnvironment } from './start-environment.ts';

/** The start that repeats the last one on this directory. `like`: the environment that the server had; null = not known. */
export async function repeatedStart(
  settings: Extract<ControlSettings, { kind: 'pg_ctl' }>,
  directory: DataDirectory,
  like: StartEnvironment | null,
): Promise<ServerStart> {
  const { root } = directory;
  const last = await lastStartOn(root);
  const binDir = settings.binDir ?? binDirOnPath((like?.environment ?? process.env)['PATH']);
  // Some distributions give the server another name.
  const program = basename(last?.program ?? 'postgres');
  const { folder, options } = splitArguments(last?.args ?? []);
  // It may be the folder of the configuration. A relative one depends on a working directory that is no longer known.
  const named = folder ?? like?.environment['PGDATA'] ?? root;
  return {
    file: binDir === null ? program : join(binDir, program),
    args: ['-D', isAbsolute(named) ? named : root, ...options],
    user: await serverUserOf(root, null),
    // Archive commands may rely on this variable, which pg_ctl sets.
    environment: { PGDATA: root },
    like,
    formerLog: settings.logFile === null ? (like?.logFile ?? null) : null,
    logFile: settings.logFile ?? join(root, storedFiles.log.name),
    logMode: (await ownershipOf(directory)).fileMode,
  };
}

/** A server's arguments: the value of its last `-D`, which is the one that takes effect, and all other options. */
export function splitArguments(args: readonly string[]): {
  readonly folder: string | null;
  readonly options: readonly string[];
} {
  let folder: string | null = null;
  const options: string[] = [];
  for (const [at, word] of args.entries()) {
    if (args[at - 1] === '-D') folder = word;
    else if (!word.startsWith('-D')) options.push(word);
    else if (word !== '-D') folder = word.slice('-D'.length);
  }
  return { folder, options };
}
