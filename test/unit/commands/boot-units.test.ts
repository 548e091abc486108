import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { bootUnitFinding, bootUnits } from '../../../src/commands/doctor/boot-units.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'slotkeeper-units-'));
});
afterEach(() => rm(root, { recursive: true, force: true }));

const put = async (path: string, text = ''): Promise<void> => {
  await mkdir(dirname(join(root, path)), { recursive: true });
  await writeFile(join(root, path), text);
};
const dataDir = '/var/lib/postgresql/15/main';

test('a machine without systemd has none', async () => {
  expect(await bootUnits(dataDir, root)).toEqual([]);
});

test('Debian’s are those of the cluster on the data directory', async () => {
  for (const name of ['main', 'other']) {
    await put(`run/systemd/generator/postgresql.service.wants/postgresql@15-${name}.service`);
    await put(`etc/postgresql/15/${name}/postgresql.conf`, `data_directory = '/var/lib/postgresql/15/${name}'\n`);
  }
  // Starts nothing by itself.
  await put('etc/systemd/system/multi-user.target.wants/postgresql.service');
  expect(await bootUnits(dataDir, root)).toEqual(['postgresql@15-main.service']);
  expect(textOf(bootUnitFinding('alpha', 'postgresql@15-main.service').fix)).toContain(
    '/etc/postgresql/15/main/start.conf',
  );
});

test('those of Red Hat’s packages do not say where their data is', async () => {
  await put('etc/systemd/system/multi-user.target.wants/postgresql-15.service');
  await put('etc/systemd/system/multi-user.target.wants/slotkeeper.service');
  expect(await bootUnits('/data/pg', root)).toEqual(['postgresql-15.service']);
  expect(textOf(bootUnitFinding('alpha', 'postgresql-15.service').fix)).toBe(
    'run `systemctl disable postgresql-15.service` on alpha as root',
  );
});

test('start.conf decides about a generated unit before the generator has run again, but not about an enabled one', async () => {
  await put('run/systemd/generator/postgresql.service.wants/postgresql@15-main.service');
  await put('etc/postgresql/15/main/start.conf', '# auto\nmanual # a comment\n');
  expect(await bootUnits(dataDir, root)).toEqual([]);
  await put('etc/systemd/system/multi-user.target.wants/postgresql@15-main.service');
  expect(await bootUnits(dataDir, root)).toEqual(['postgresql@15-main.service']);
  expect(textOf(bootUnitFinding('alpha', 'postgresql@15-main.service').fix)).toContain('systemctl disable');
});

test.each([
  ['ExecStart=/opt/pg/bin/postgres -D /data/pg/', true],
  ['Environment="PGDATA=/data/pg"\nExecStart=/opt/pg/bin/pg_ctl start', true],
  ['ExecStart=/opt/pg/bin/postgres -D /data/pg2', false],
  ['Environment=PGDATA=/data/pg\nExecStart=/usr/bin/slotkeeper agent', false],
])('a unit of any name with %j: %s', async (text, isFound) => {
  await put('etc/systemd/system/multi-user.target.wants/ledger.service');
  await put('etc/systemd/system/ledger.service', `[Service]\n${text}\n`);
  expect(await bootUnits('/data/pg', root)).toEqual(isFound ? ['ledger.service'] : []);
});
