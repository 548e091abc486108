import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { packagedBinDir, packagedBinDirs } from '../../../postgres/control/packaged-programs.ts';

/** An installation of PostgreSQL that data can be upgraded to. */
export interface Programs {
  readonly binDir: string;
  readonly major: number;
}

const needed = ['pg_upgrade', 'initdb', 'postgres', 'pg_dump', 'pg_dumpall', 'pg_restore', 'psql', 'vacuumdb'];

/** `given`: the folder of the programs; null = where packages put them. Throws when one is missing. */
export async function programsIn(given: string | null, major: number, signal: AbortSignal): Promise<Programs> {
  const binDir = given === null ? packagedBinDir(major) : resolve(given);
  if (binDir === null)
    throw new Error(
      `PostgreSQL ${major} was not found in ${packagedBinDirs(major).join(', ')}; install it, or specify its directory with --bin-dir`,
    );
  const missing = needed.filter((name) => !existsSync(join(binDir, name)));
  if (missing.length > 0)
    throw new Error(`${binDir} has no ${missing.join(', no ')}; install the missing programs of PostgreSQL ${major}`);
  const { stdout } = await promisify(execFile)(join(binDir, 'postgres'), ['--version'], { signal });
  return { binDir, major: Number(/\(PostgreSQL\) (\d+)/.exec(stdout)?.[1]) };
}
