import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allowStart, forbidStart } from '../../../src/manage/postgres/conf/start-permission.ts';
import { workOn } from '../../../src/manage/postgres/conf/work-on.ts';
import { withPrivateServer } from '../../../src/manage/postgres/server/private-server.ts';
import type { ManagedContext } from '../../../src/postgres/control/managed-context.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { managedMember } from './managed-members.ts';
import { eachPostgres, never, superuser } from './servers.ts';

describe.each((await eachPostgres()).slice(-1))('a server that only slotkeeper reaches, $version', (postgres) => {
  let sandbox: Sandbox;
  let server: PostgresServer;
  let work: ManagedContext;
  beforeAll(async () => {
    sandbox = await Sandbox.open();
    server = await startPrimary(sandbox, { name: 'alpha', postgres, settings: {}, layout: 'own' });
    const { dataDir } = server;
    work = await workOn(
      (await managedMember(sandbox, postgres, 'alpha-work', { dataDir, credentials: superuser })).settings,
    );
  });
  afterAll(() => sandbox.close());

  test('keeps its unlogged tables where the work on it fails', async () => {
    await server.query('create unlogged table sessions (id int); insert into sessions values (1)');
    await server.stop();
    const fail = (): Promise<void> => Promise.reject(new Error('a consumer lacks changes'));
    await expect(withPrivateServer(work, fail, never)).rejects.toThrow('a consumer lacks changes');
    await server.start();
    expect(await server.query('select from sessions')).toHaveLength(1);
    await server.stop();
  });

  test('starts on data where nobody else can start one', async () => {
    const { directory } = work.place;
    await forbidStart(directory, 'upgrade');
    await expect(server.start()).rejects.toThrow('slotkeeper upgrade has not come to its end');
    await withPrivateServer(work, () => Promise.resolve(), never);
    expect(await allowStart(directory, 'upgrade')).toBe(true);
    await server.start();
    expect(await allowStart(directory, 'upgrade')).toBe(false);
  });
});
