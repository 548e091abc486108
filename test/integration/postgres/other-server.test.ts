import { afterAll, beforeAll, expect, test } from 'vitest';
import { refuseOtherServer } from '../../../src/manage/postgres/conf/own-server.ts';
import { defaultTimeouts } from '../../../src/postgres/settings.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { superuser } from './servers.ts';

let sandbox: Sandbox;
let server: PostgresServer;
beforeAll(async () => {
  sandbox = await Sandbox.open();
  server = await startPrimary(sandbox, { name: 'one', postgres: await findPostgres(undefined) });
});
afterAll(() => sandbox.close());

test('an agent does not take the server of another data directory for its own', async () => {
  const address = { host: server.host, port: server.port, database: 'postgres' };
  const here = { address, credentials: superuser, timeouts: defaultTimeouts };
  const elsewhere = { ...here, dataDir: server.home };
  await refuseOtherServer({ ...here, dataDir: server.dataDir });
  await expect(refuseOtherServer(elsewhere)).rejects.toThrow(`does not use ${server.home}`);
  await server.stop();
  await refuseOtherServer(elsewhere);
});
