import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { programVersion } from '../../../src/commands/version.ts';
import { run } from '../../sandbox/run.ts';

const name = `slotkeeper_${programVersion()}_${process.arch === 'x64' ? 'amd64' : process.arch}.deb`;

/** `npm test` builds it before the suites that need it. */
export const builtDeb = fileURLToPath(new URL(`../../../packages/${name}`, import.meta.url));

/** The built package under another version number, which its program reports too. Resolves to a file in `folder`. */
export async function debWithVersion(version: string, folder: string): Promise<string> {
  const [tree, file] = [join(folder, 'tree'), join(folder, `slotkeeper_${version}.deb`)];
  await run('dpkg-deb', ['--raw-extract', builtDeb, tree]);
  for (const path of ['DEBIAN/control', 'usr/lib/slotkeeper/package.json']) {
    const text = await readFile(join(tree, path), 'utf8');
    await writeFile(join(tree, path), text.replace(programVersion(), version));
  }
  await run('dpkg-deb', ['--root-owner-group', '-Znone', '--build', tree, file]);
  await rm(tree, { recursive: true });
  return file;
}
