import { accessSync, constants, realpathSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

/** Where Node.js or a shell looks for a program if PATH is not set. */
const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function isInstalled(program: string, folders: readonly string[]): boolean {
  return folders.some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/** Why one of PostgreSQL's programs cannot be run from `binDir`, or without one from `path`; null = it can. */
export function missingProgram(program: string, binDir: string | null, path = defaultPath): string | null {
  if (isInstalled(program, binDir === null ? path.split(delimiter) : [binDir])) return null;
  return binDir === null
    ? `the program ${program} is not on the PATH, and postgresql.bin_dir is not set`
    : `the program ${program} is not in ${binDir} (postgresql.bin_dir)`;
}

/** The folder of the installation whose `pg_ctl` is on `path`, which may have only a link to it; null = there is none. */
export function binDirOnPath(path = defaultPath): string | null {
  const folder = path.split(delimiter).find((one) => isInstalled('pg_ctl', [one]));
  return folder === undefined ? null : dirname(realpathSync(join(folder, 'pg_ctl')));
}
