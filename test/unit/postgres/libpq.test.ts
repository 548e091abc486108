import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { serviceIn, targetOf } from '../../../src/postgres/connection/libpq.ts';

describe('a server that is named as for psql', () => {
  let folder = '';
  let env: Readonly<Record<string, string>> = {};
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'slotkeeper-unit-'));
    env = { PGSERVICEFILE: join(folder, 'services'), PGSYSCONFDIR: folder };
    await writeFile(join(folder, 'services'), '[dwh]\nhost=db7\nuser=etl\npassword=hidden\n');
  });
  afterAll(() => rm(folder, { recursive: true }));

  test('a connection string goes over a service, and that over the environment', async () => {
    const target = await targetOf('service=dwh port=5433', {
      ...env,
      PGHOST: 'db0',
      PGPORT: '1',
      PGSSLMODE: 'require',
    });
    expect(target.addresses).toEqual([{ host: 'db7', port: 5433, database: 'postgres' }]);
    expect(target.credentials).toMatchObject({ user: 'etl', password: 'hidden', ssl: { mode: 'require' } });
  });

  test('a single word is a service', async () => {
    expect((await targetOf('dwh', env)).addresses).toEqual([{ host: 'db7', port: 5432, database: 'postgres' }]);
  });

  test('several hosts, of which each can have its port', async () => {
    const { addresses } = await targetOf('postgres://db1:5433,db2/reports', env);
    expect(addresses).toEqual([
      { host: 'db1', port: 5433, database: 'reports' },
      { host: 'db2', port: 5432, database: 'reports' },
    ]);
  });

  test.each([
    ['host=db1 password=secret', /password.*pgpass/],
    ['postgres://me:secret@db1', /password.*pgpass/],
    ['nowhere', /no service "nowhere" in/],
    ['host=db1 port=many', /invalid port "many"/],
    ['host=db1 sslmode=maybe', /sslmode is "maybe"; disable, /],
    ["host='db1 password=secret", /expected a connection string or a service/],
  ])('%s is refused', async (text, why) => {
    const refusal = targetOf(text, env);
    await expect(refusal).rejects.toThrow(why);
    await expect(refusal).rejects.not.toThrow(/secret/);
  });

  test('a service ends where the next one begins', () => {
    const text = '# ours\n[a]\nhost=db1\n# port=1\n\n[b]\nhost=db2\n';
    expect(serviceIn(text, 'a')).toEqual([['host', 'db1']]);
    expect(serviceIn(text, 'c')).toBeUndefined();
  });
});
