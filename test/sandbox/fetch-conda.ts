import { existsSync } from 'node:fs';
import { chmod, mkdtemp, realpath, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { Progress } from './binaries.ts';
import { cached, cacheFolder } from './cache.ts';
import { run } from './run.ts';
import { resolveCommand } from './server-user.ts';

const nameOf = (major: number): string => `postgres-conda-${major}`;

/** The programs that an earlier run installed, if any. */
export async function cachedPostgresFromConda(major: number): Promise<string | undefined> {
  const folder = join(cacheFolder(), nameOf(major), 'bin');
  return existsSync(folder) ? realpath(folder) : undefined;
}

/** Installs a complete PostgreSQL from conda-forge into the cache, and resolves to the directory of its programs. */
export function fetchPostgresFromConda(major: number, progress: Progress): Promise<string> {
  return install(nameOf(major), `postgresql=${major}`, () => progress(`fetching PostgreSQL ${major} from conda-forge`));
}

/** The program of a package that has the same name, from conda-forge. */
export async function condaProgram(name: string, version: string): Promise<string> {
  return join(await install(`${name}-conda-${version}`, `${name}=${version}`), name);
}

async function install(name: string, spec: string, onFetch?: () => void): Promise<string> {
  const folder = await cached(name, async (draft) => {
    const micromamba = resolveCommand('micromamba');
    if (micromamba === undefined) throw new Error('micromamba is not on PATH');
    onFetch?.();
    // The installation path is written into the programs, so it cannot be renamed with the draft.
    const home = await mkdtemp(join(cacheFolder(), `${name}.`));
    const prefix = join(home, 'env');
    try {
      await chmod(home, 0o755);
      const options = ['--yes', '--quiet', '--override-channels', '--channel', 'conda-forge', '--prefix', prefix];
      await run(micromamba, ['create', ...options, spec], { timeoutMs: 600_000 });
      await symlink(join(prefix, 'bin'), join(draft, 'bin'));
    } catch (error) {
      await rm(home, { recursive: true, force: true });
      throw error;
    }
  });
  return realpath(join(folder, 'bin'));
}
