import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { forgetMemberSettings } from '../../../../../src/commands/backup/postgres/member-state.ts';
import { dataDirectory } from '../../../../../src/postgres/files/data-directory.ts';

const generated = '# Written by slotkeeper';

test.each([
  ["in the original's data directory", 'removed', generated, ['PG_VERSION', 'pg_hba.conf'], ''],
  ['on another host', 'removed', generated, [], ''],
  ["on another host, while the copy has initdb's rules", 'kept', generated, [], '# PostgreSQL sample rules\n'],
  ['in a configuration directory', 'kept', generated, ['pg_hba.conf'], ''],
  ["in the operator's own postgresql.conf", 'kept', '', ['PG_VERSION', 'pg_hba.conf'], ''],
])('hba_file %s is %s after a restore', async (_where, result, header, others, title) => {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const root = join(home, 'restored');
  await mkdir(root);
  for (const name of others) await writeFile(join(home, name), '');
  await writeFile(join(root, 'pg_hba.conf'), `${title}local all all peer\n`);
  await writeFile(join(root, 'postgresql.conf'), `${header}\nhba_file = '${home}/pg_hba.conf'\n`);
  await forgetMemberSettings(dataDirectory(root));
  expect((await readFile(join(root, 'postgresql.conf'), 'utf8')).includes('hba_file') ? 'kept' : 'removed').toBe(
    result,
  );
});
