import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { whyUnrestartable } from '../../../src/postgres/control/unrestartable.ts';

test.each([
  [
    '\0pg_ctl (PostgreSQL) 17.10\0',
    'postgresql.bin_dir has the programs of PostgreSQL 17, and the data is of version 18',
  ],
  ['\0pg_ctl (PostgreSQL) 18.6\0', null],
  ['#!/bin/sh', null],
])('a server of version 18 with a pg_ctl that contains %j', async (program, why) => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-bin-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'PG_VERSION'), '18\n');
  await writeFile(join(folder, 'pg_ctl'), program, { mode: 0o755 });
  expect(await whyUnrestartable(folder, { kind: 'pg_ctl', binDir: folder, logFile: null }, 'unknown')).toBe(why);
});
