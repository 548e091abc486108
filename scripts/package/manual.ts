import { cp, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Copies the documents that the npm package ships. They keep their paths, so that relative links work in every package. */
export async function copyManual(root: string, target: string): Promise<void> {
  const { files } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as {
    readonly files: readonly string[];
  };
  const documents = files.filter((file) => file !== 'dist' && !file.startsWith('!'));
  for (const file of documents) await cp(join(root, file), join(target, file), { recursive: true });
}
