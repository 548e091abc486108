import { chmod, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { cached } from './cache.ts';
import { unpackPackage } from './npm-package.ts';
import { nodeReleases } from './releases.ts';

/** The Node.js program that the .deb and the .rpm contain. */
export async function shippedNode(): Promise<string> {
  const { arch } = process;
  if (arch !== 'x64' && arch !== 'arm64') throw new Error(`no packages are built for ${arch}`);
  const folder = await cached(`node-${nodeReleases[arch].version}`, async (draft) => {
    const unpacked = await unpackPackage(`node-linux-${arch}`, nodeReleases[arch], draft);
    await rename(join(unpacked, 'bin/node'), join(draft, 'node'));
    await chmod(join(draft, 'node'), 0o755);
    await rm(unpacked, { recursive: true });
  });
  return join(folder, 'node');
}
