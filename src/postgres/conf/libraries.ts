import { realpath, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';

/**
 * The libraries of `shared_preload_libraries` that are known to have no file. `postgres`: the path of the server's
 * program; null = unknown. A library that could be in an unknown directory is not reported.
 */
export async function missingLibraries(
  postgres: string | null,
  values: ReadonlyMap<string, string>,
): Promise<readonly string[]> {
  const names = librariesIn(values.get('shared_preload_libraries') ?? '');
  if (names.length === 0) return [];
  const libdir = (postgres === null ? null : await libraryFolder(postgres)) ?? '$libdir';
  const folders = (values.get('dynamic_library_path') ?? '$libdir').split(':');
  const missing: string[] = [];
  for (const name of names) {
    const places = name.includes('/') ? [name] : folders.map((folder) => join(folder, name));
    const paths = places.map((place) => place.replace(/^\$libdir/, () => libdir));
    if (!paths.every((path) => isAbsolute(path))) continue;
    const found = await Promise.all(paths.flatMap((path) => [isFile(path), isFile(`${path}.so`)]));
    if (!found.includes(true)) missing.push(name);
  }
  return missing;
}

export function librariesIn(list: string): readonly string[] {
  return list
    .split(',')
    .map((name) => name.trim().replace(/^"(.*)"$/, '$1'))
    .filter((name) => name !== '');
}

/** PostgreSQL's library directory, recognized by the library that every standby needs. */
async function libraryFolder(postgres: string): Promise<string | null> {
  const program = await realpath(postgres).catch(() => null);
  if (program === null) return null;
  for (const name of ['lib', 'lib/postgresql', 'lib64', 'lib64/pgsql', 'lib/pgsql']) {
    const folder = join(dirname(dirname(program)), name);
    if (await isFile(join(folder, 'libpqwalreceiver.so'))) return folder;
  }
  return null;
}

async function isFile(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null))?.isFile() === true;
}
