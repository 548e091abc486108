import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { cached } from '../../sandbox/cache.ts';
import { resolveCommand } from '../../sandbox/server-user.ts';
import { run } from '../../sandbox/run.ts';

const python = '/usr/bin/python3';

/**
 * Packages of this system's sources with those that they need, unpacked into a folder of the cache; nothing is installed. Throws
 * where the system has no apt, or no such package.
 */
export function debianPackages(...names: readonly string[]): Promise<string> {
  return cached(`apt-${names.join('-')}`, async (draft) => {
    if (resolveCommand('apt-get') === undefined) throw new Error('there is no apt here');
    const needed = await run('apt-get', ['--simulate', '--no-install-recommends', 'install', ...names]);
    const missing = [...needed.matchAll(/^Inst (\S+)/gm)].map(([, name = '']) => name);
    // Root's apt wants to drop to a user of its own, who cannot write there.
    const options = ['-o', 'APT::Sandbox::User=root'];
    await run('apt-get', [...options, 'download', ...new Set([...names, ...missing])], { cwd: draft });
    for (const file of await readdir(draft)) {
      if (!file.endsWith('.deb')) continue;
      await run('dpkg-deb', ['--extract', join(draft, file), draft]);
      await rm(join(draft, file));
    }
    // An installation would do this. The server's user cannot, and would compile every module at each start.
    const modules = join(draft, 'usr/lib/python3/dist-packages');
    if (existsSync(modules) && existsSync(python)) await run(python, ['-m', 'compileall', '-q', modules]);
  });
}

/** Where unpacked packages have their shared libraries, for `LD_LIBRARY_PATH`. */
export async function librariesOf(folder: string): Promise<string> {
  const folders = await readdir(join(folder, 'usr', 'lib')).catch(() => []);
  return folders
    .filter((name) => name.endsWith('-linux-gnu'))
    .map((name) => join(folder, 'usr', 'lib', name))
    .join(':');
}
