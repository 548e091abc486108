// How `rejoin` and `demote` tell their own server from another one on its port.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { lookUnlessStopping } from '../../../src/commands/demote/demote.ts';
import type { Host } from '../../../src/commands/host/host-command.ts';
import { refuseLocalPrimary } from '../../../src/commands/rejoin/postgres/local-data.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { localServer, never, postgresUnderTest, settingsFor } from './servers.ts';

describe.each(await postgresUnderTest())('the first poll of a command on PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let server: PostgresServer;

  function hostOn(dataDir: string, afterAnswer?: () => Promise<void>): Host {
    const look = async (signal: AbortSignal) => {
      const local = localServer(server, { slotNotes: null });
      const answer = await local.look(signal).finally(() => local.close());
      await afterAnswer?.();
      return answer;
    };
    const work = { place: { directory: dataDirectory(dataDir) }, settings: settingsFor(server) };
    return { config: { name: server.name }, work, ports: { server: { look } }, stop: never } as unknown as Host;
  }

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    server = await startPrimary(sandbox, { name: 'one', postgres });
  });
  afterAll(() => sandbox.close());
  beforeEach(async () => {
    if ((await server.postmasterPid()) === undefined) await server.start();
  });

  test('rejoin takes a server that stops right after its answer for a stopped one', async () => {
    await expect(refuseLocalPrimary(hostOn(server.dataDir, () => server.stop()))).resolves.toBeUndefined();
  });

  test('demote takes a server that stops right after its answer for a stopped one', async () => {
    expect(await lookUnlessStopping(hostOn(server.dataDir, () => server.stop()))).toBeNull();
  });

  test('both refuse a server that runs on another directory', async () => {
    await expect(refuseLocalPrimary(hostOn(server.home))).rejects.toThrow(`does not use ${server.home}`);
    await expect(lookUnlessStopping(hostOn(server.home))).rejects.toThrow(`does not use ${server.home}`);
  });
});
