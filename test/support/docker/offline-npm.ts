// npm for an image build without a network. The lock file has no download addresses, so npm would ask the registry for each
// package. With addresses, it takes the tarballs from its cache by their checksums.

import { existsSync } from 'node:fs';
import { copyFile, mkdir, readFile, realpath, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { resolveCommand } from '../../sandbox/server-user.ts';
import type { HostImage } from './host-image.ts';

interface Locked {
  readonly name?: string;
  readonly version: string;
  readonly integrity?: string;
  resolved?: string;
}

/** The parts of an image in which `npm ci` installs the dependencies of the project in `root`. */
export async function offlineNpm(sandbox: Sandbox, root: string): Promise<HostImage> {
  const folder = await sandbox.makeFolder('npm');
  const ownCache = (await run('npm', ['config', 'get', 'cache'])).trim();
  const lock = JSON.parse(await readFile(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, Locked>;
  };
  for (const [path, locked] of Object.entries(lock.packages)) {
    // What is not installed here is for another platform.
    if (locked.integrity === undefined || !existsSync(join(root, path))) continue;
    const name = locked.name ?? path.replace(/.*node_modules\//, '');
    const content = contentPathOf(locked.integrity);
    if (!existsSync(join(ownCache, content))) await run('npm', ['cache', 'add', `${name}@${locked.version}`]);
    await mkdir(dirname(join(folder, content)), { recursive: true });
    await copyFile(join(ownCache, content), join(folder, content));
    locked.resolved = `https://registry.invalid/${name}-${locked.version}.tgz`;
  }
  await writeFile(join(folder, 'package-lock.json'), JSON.stringify(lock));
  const npm = await realpath(resolveCommand('npm') ?? 'npm');
  return {
    folders: [dirname(dirname(npm)), folder],
    scripts: { npm: `cp ${folder}/package-lock.json . && exec node ${npm} "$@"` },
    instructions: [`ENV npm_config_offline=true npm_config_cache=${folder}`],
  };
}

function contentPathOf(integrity: string): string {
  const [algorithm = '', digest = ''] = integrity.split('-');
  const hex = Buffer.from(digest, 'base64').toString('hex');
  return join('_cacache/content-v2', algorithm, hex.slice(0, 2), hex.slice(2, 4), hex.slice(4));
}
