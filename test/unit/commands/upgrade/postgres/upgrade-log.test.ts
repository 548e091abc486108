import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loggedErrors } from '../../../../../src/commands/upgrade/postgres/upgrade-log.ts';

const outputWith = (log: string): string =>
  `*failure*\n\nConsult the last few lines of "${log}" for\nthe probable cause of the failure.\n`;

test('a failed pg_upgrade is explained by the errors in the log that it names, without statements', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'upgrade-log-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const error = 'pg_restore: error: could not execute query: ERROR:  out of shared memory';
  const statement =
    "Command was: CREATE SUBSCRIPTION s CONNECTION 'password=hunter2' PUBLICATION p;\nCOMMENT ON SUBSCRIPTION s IS 'error: hunter2';";
  await writeFile(join(folder, 'dump_5.log'), ['pg_restore: creating TABLE "t"', error, statement].join('\n'));
  expect(await loggedErrors(outputWith(join(folder, 'dump_5.log')), '/')).toEqual([error]);
  expect(await loggedErrors(outputWith('dump_5.log'), folder)).toEqual([error]);
  const fatal = '2030-01-01 00:00:00 UTC [7] FATAL:  out of memory';
  const logged = "2030-01-01 00:00:00 UTC [7] STATEMENT:  select 'error: hunter2',\n\t'error: hunter2'";
  await writeFile(join(folder, 'server.log'), [fatal, logged].join('\n'));
  expect(await loggedErrors(outputWith('server.log'), folder)).toEqual([fatal]);
  const exists = 'psql:globals.sql:30: ERROR:  role "r" already exists';
  const echoed = "COMMENT ON ROLE r IS 'ERROR:  hunter2\non error: hunter2';";
  await writeFile(join(folder, 'utility.log'), [echoed, exists, 'LINE 2: ERROR:  hunter2'].join('\n'));
  expect(await loggedErrors(outputWith('utility.log'), folder)).toEqual([exists]);
  expect(await loggedErrors(outputWith('absent.log'), folder)).toEqual([]);
  expect(await loggedErrors('Failure, exiting', folder)).toEqual([]);
});
