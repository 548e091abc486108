import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { majorOf } from '../../../domain/version.ts';
import { passfileOf } from '../../../manage/postgres/conf/pgpass.ts';
import { configOptions } from '../../../manage/postgres/conf/server-conf.ts';
import { ProgramError } from '../../../postgres/control/command.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { privateFolder } from '../../../postgres/control/private-folder.ts';
import { inEnglish, runProgram } from '../../../postgres/control/program.ts';
import { removeTree, replaceFile, writeSynced } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import type { OldServer } from '../../../postgres/sql/upgrade-facts.ts';
import { quiet, quietAndNew } from './new-cluster.ts';
import { loggedErrors } from './upgrade-log.ts';

export interface PgUpgrade {
  readonly server: OldServer;
  /** The folder of the new version's programs. */
  readonly binDir: string;
  readonly mode: 'copy' | 'clone';
  /** `check`: changes nothing, and tests whether that mode works; the old server may run. */
  readonly does: 'check' | 'upgrade';
  readonly jobs: number;
}

const extensionScript = 'update_extensions.sql';

/**
 * Runs pg_upgrade. Throws with its output, and with the lists that it writes to files. Resolves to the script that
 * updates extensions; null = none needs it.
 */
export async function runPgUpgrade(
  old: ManagedContext,
  target: ManagedContext,
  { server, binDir, mode, does, jobs }: PgUpgrade,
  signal: AbortSignal,
): Promise<string | null> {
  const { settings, place, user } = old;
  // pg_upgrade writes to its working directory, and puts the sockets of both servers there.
  const folder = await privateFolder(old);
  try {
    const hba = join(folder, 'hba');
    await writeSynced(hba, 'local all all trust\n', privateOwnership(user));
    expectPlainPaths([place.directory.root, target.place.directory.root, server.binDir, binDir, folder]);
    const options = {
      '--old-datadir': place.directory.root,
      '--new-datadir': target.place.directory.root,
      '--old-bindir': server.binDir,
      '--new-bindir': binDir,
      '--username': server.superuser,
      '--old-port': String(settings.address.port),
      '--new-port': String(settings.address.port === 50432 ? 50433 : 50432),
      '--jobs': String(jobs),
      '--old-options': serverOptions([
        ...configOptions(old),
        ...optionsOf(quiet(majorOf(server.versionNum))),
        '-c',
        `hba_file=${hba}`,
      ]),
      '--new-options': serverOptions([...optionsOf(quietAndNew), '-c', `hba_file=${hba}`]),
    };
    const args = [
      ...Object.entries(options).flat(),
      ...(does === 'check' ? ['--check'] : []),
      ...(mode === 'clone' ? ['--clone'] : []),
    ];
    const passfile = passfileOf(old, settings.credentials);
    const environment = { ...inEnglish, ...(passfile === null ? {} : { PGPASSFILE: passfile }) };
    const command = ['-c', 'cd "$0" && exec "$@"', folder, join(binDir, 'pg_upgrade'), ...args];
    const program = { file: '/bin/sh', args: command, user, environment, pidFile: target.place.program };
    await runProgram(program, settings.clock, signal).catch(async (error: unknown) => {
      throw await explained(error, target, folder);
    });
    return await keepScript(target, join(folder, extensionScript));
  } finally {
    await removeTree(folder);
  }
}

function optionsOf(settings: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
}

/** pg_upgrade passes these options to a shell, within quotes of its own. */
function serverOptions(words: readonly string[]): string {
  const strange = words.find((word) => !/^[\w./=+:@-]+$/.test(word));
  if (strange !== undefined) throw unusable(strange);
  return words.join(' ');
}

/** pg_upgrade starts its servers through a shell, with these paths between double quotes. */
function expectPlainPaths(paths: readonly string[]): void {
  const strange = paths.find((path) => /["$`\\\n]/.test(path));
  if (strange !== undefined) throw unusable(strange);
}

function unusable(path: string): Error {
  return new Error(
    `the path ${path} contains characters that pg_upgrade cannot handle; use a path without special characters`,
  );
}

async function keepScript(target: ManagedContext, path: string): Promise<string | null> {
  const text = await readFile(path, 'utf8').catch(() => null);
  if (text === null) return null;
  const kept = target.place.directory.root + storedFiles.extensionScript.name;
  await replaceFile(kept, text, privateOwnership(target.user));
  return kept;
}

/** Adds the details that pg_upgrade has written to files, because their folder is deleted with the new cluster. */
async function explained(error: unknown, { place }: ManagedContext, folder: string): Promise<unknown> {
  if (!(error instanceof ProgramError)) return error;
  const output = join(place.directory.root, 'pg_upgrade_output.d');
  const names = await readdir(output, { recursive: true }).catch(() => []);
  const lists = names.filter((name) => name.endsWith('.txt')).sort();
  const texts = await Promise.all(lists.map((name) => readFile(join(output, name), 'utf8').catch(() => '')));
  const fatal = error.said.split('\n').filter((line) => !/ ok$|^-*$/.test(line.trim()));
  const details = [...(await loggedErrors(error.said, folder)), ...texts.map((text) => text.slice(0, 1_000))];
  return new Error(['pg_upgrade failed', ...fatal.slice(-12), ...details].join('\n'));
}
