import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyAuthenticationFile, namedIn } from '../../../../src/manage/postgres/conf/authentication-file.ts';
import { privateOwnership } from '../../../../src/postgres/files/server-user.ts';

test.each([
  ['local all @admins trust', ['admins']],
  ['host "a b",@lists/one,x @"with space" 10.0.0.0/8 md5', ['lists/one', 'with space']],
  ['host all "@a role" all md5 # and not @this', []],
  ['include more.conf # at last', ['more.conf']],
  ['include_dir "hba.d"', ['hba.d']],
  ['host all \\\n  @people all md5', ['people']],
  ['include all all peer', []],
])('what a line names: %j', (text, names) => {
  expect(namedIn(text).map(({ name }) => name)).toEqual(names);
});

test('files that pg_hba.conf names come along, with their modes', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [old, made] = [join(folder, '15'), join(folder, '18')];
  const files = {
    'pg_hba.conf': `include_dir hba.d\ninclude ${old}/all.conf\ninclude /etc/hosts.conf\nlocal all @admins peer\n`,
    'hba.d/1.conf': 'local all @../lists/two,@absent peer\n',
    'hba.d/1.conf.old': 'local all all trust\n',
    'lists/two': 'kim\n@two\n',
    'all.conf': 'local all all peer\n',
    admins: 'lee\n',
  };
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(old, name)), { recursive: true });
    await writeFile(join(old, name), text);
  }
  await chmod(join(old, 'admins'), 0o640);
  await mkdir(made);
  await copyAuthenticationFile(join(old, 'pg_hba.conf'), join(made, 'pg_hba.conf'), {
    ...{ old, made, owner: privateOwnership(null) },
  });
  const copied = (await readdir(made, { recursive: true })).sort();
  expect(copied).toEqual(['admins', 'all.conf', 'hba.d', 'hba.d/1.conf', 'lists', 'lists/two', 'pg_hba.conf']);
  expect((await stat(join(made, 'admins'))).mode & 0o777).toBe(0o640);
  const wanted = files['pg_hba.conf'].replace(old, made);
  expect(await readFile(join(made, 'pg_hba.conf'), 'utf8')).toBe(wanted);
});
