// A copy of initdb's result costs a tenth of running it.

import { createHash, randomInt, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { crc32c } from '../../src/postgres/files/crc32c.ts';
import { cacheFolder } from './cache.ts';
import { run } from './run.ts';

/** Fills `dataDir` as `initdb` does, with a system identifier of its own. `options`: everything that its result depends on. */
export async function preparedData(
  { binDir, dataDir }: { readonly binDir: string; readonly dataDir: string },
  options: readonly string[],
  initdb: () => Promise<void>,
): Promise<void> {
  // The demo makes only one primary.
  if (process.env['VITEST'] === undefined || endianness() !== 'LE' || existsSync(dataDir)) return initdb();
  const { mtimeMs } = await stat(join(binDir, 'postgres'));
  const key = createHash('sha256').update(JSON.stringify([binDir, mtimeMs, process.getuid?.(), options]));
  const prepared = join(cacheFolder(), `initdb-${key.digest('hex').slice(0, 12)}`);
  if (existsSync(prepared)) {
    await run('cp', ['-a', prepared, dataDir]);
    return renumber(dataDir);
  }
  await initdb();
  const draft = `${prepared}.${randomUUID()}`;
  await mkdir(cacheFolder(), { recursive: true });
  await run('cp', ['-a', dataDir, draft]);
  // Another process may have been first.
  await rename(draft, prepared).catch(() => rm(draft, { recursive: true }));
}

/** Where a WAL segment's first page has the system identifier. */
const identifierInWal = 24;

async function renumber(dataDir: string): Promise<void> {
  const identifier = Buffer.alloc(8);
  identifier.writeBigUInt64LE((BigInt(Math.floor(Date.now() / 1_000)) << 32n) | BigInt(randomInt(2 ** 32)));
  const file = join(dataDir, 'global', 'pg_control');
  const control = await readFile(file);
  // The checksum follows the fields, whose length depends on the version.
  let end = identifier.length;
  while (control.readUInt32LE(end) !== crc32c(control.subarray(0, end))) end += 4;
  identifier.copy(control);
  control.writeUInt32LE(crc32c(control.subarray(0, end)), end);
  await writeFile(file, control);
  for (const name of await readdir(join(dataDir, 'pg_wal'))) {
    if (!/^[0-9A-F]{24}$/.test(name)) continue;
    const segment = await open(join(dataDir, 'pg_wal', name), 'r+');
    await segment.write(identifier, 0, identifier.length, identifierInWal).finally(() => segment.close());
  }
}
