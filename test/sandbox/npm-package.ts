import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { PackageRelease } from './releases.ts';
import { run } from './run.ts';

/** Unpacks a package of npm below `folder`, once its checksum is right. Resolves to the folder of its files. */
export async function unpackPackage(name: string, release: PackageRelease, folder: string): Promise<string> {
  await npm(['pack', `${name}@${release.version}`, '--ignore-scripts', '--json'], folder);
  const archive = (await readdir(folder)).find((file) => file.endsWith('.tgz'));
  if (archive === undefined) throw new Error('npm packed nothing');
  verifyIntegrity(await readFile(join(folder, archive)), release.integrity);
  await run('tar', ['-xzf', archive], { cwd: folder });
  await rm(join(folder, archive));
  return join(folder, 'package');
}

/** Runs npm, and reads the JSON that it prints. */
export async function npm(args: readonly string[], cwd = process.cwd()): Promise<unknown> {
  const env = { npm_config_update_notifier: 'false' };
  const text = await run('npm', args, { cwd, env, timeoutMs: 180_000 });
  return JSON.parse(text) as unknown;
}

function verifyIntegrity(archive: Buffer, expected: string): void {
  const [algorithm = '', digest] = expected.split(/-(.*)/s);
  const actual = createHash(algorithm).update(archive).digest('base64');
  if (actual !== digest) throw new Error(`the archive is ${algorithm}-${actual}, and should be ${expected}`);
}
