import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The folders in which Debian's packages and PostgreSQL's own RPMs put the programs of a major version. */
export function packagedBinDirs(major: number): readonly string[] {
  return [`/usr/lib/postgresql/${major}/bin`, `/usr/pgsql-${major}/bin`];
}

/** Null = no package of that version is installed. */
export function packagedBinDir(major: number): string | null {
  return packagedBinDirs(major).find((folder) => existsSync(join(folder, 'postgres'))) ?? null;
}
