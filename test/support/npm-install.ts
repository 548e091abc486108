import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { run } from '../sandbox/run.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));

/** Commits the working copy, with its uncommitted changes, to a new repository in `folder`; resolves to its URL for npm. */
export async function gitUrlOfWorkingCopy(folder: string): Promise<string> {
  const git = (...args: readonly string[]): Promise<string> => run('git', args, { cwd: folder });
  await git('init', '--quiet');
  await git('--work-tree', root, 'add', '--all');
  const settings = ['user.name=test', 'user.email=test@example.invalid', 'commit.gpgsign=false'];
  await git(...settings.flatMap((setting) => ['-c', setting]), 'commit', '--quiet', '--message', 'Working copy');
  return `git+${pathToFileURL(folder).href}`;
}

/** Runs `npm install` with `folder` as the global prefix or as the project; resolves to the installed command. */
export async function npmInstall(source: string, folder: string, place: 'global' | 'local'): Promise<string> {
  if (place === 'local') await writeFile(join(folder, 'package.json'), '{}');
  const options = place === 'global' ? ['--global', '--prefix', folder] : [];
  await run('npm', ['install', '--prefer-offline', '--no-audit', ...options, source], {
    cwd: folder,
    timeoutMs: 800_000,
  });
  return join(folder, place === 'global' ? 'bin' : 'node_modules/.bin', 'slotkeeper');
}

/** Packs the built working copy into `folder`; resolves to the tarball. */
export async function tarballOfWorkingCopy(folder: string): Promise<string> {
  const options = ['--silent', '--ignore-scripts', '--pack-destination', folder];
  const name = await run('npm', ['pack', ...options], { cwd: root, timeoutMs: 500_000 });
  return join(folder, name.trim());
}
