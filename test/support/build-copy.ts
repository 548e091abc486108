import { cp, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Copies the build of `bin` into `folder`, where a test may change it, and returns the copy of `bin`. */
export async function copyBuild(bin: string, folder: string): Promise<string> {
  const root = dirname(dirname(bin));
  for (const name of ['dist', 'package.json']) await cp(join(root, name), join(folder, name), { recursive: true });
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
  return join(folder, 'dist/bin.js');
}
