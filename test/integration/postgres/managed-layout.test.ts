import { existsSync } from 'node:fs';
import { readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { ServerPlan } from '../../../src/domain/managed.ts';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import { startEnvironmentOf } from '../../../src/postgres/control/start-environment.ts';
import type { ManagedServer } from '../../../src/postgres/managed-port.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { oneInCi } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { managedMember, role } from './managed-members.ts';
import { never } from './servers.ts';

const tested = oneInCi('first', await completePostgres());

/** As Debian and Ubuntu lay a server out: slotkeeper is told no more than where the data is. */
describe.each(tested)('taking over a server of a package, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;
  let ofPrimary: ManagedServer;
  let ofStandby: ManagedServer;

  const managed = async (server: PostgresServer): Promise<ManagedServer> => {
    const { settings } = await managedMember(sandbox, postgres, `manager-of-${server.name}`);
    return createManagedServer({
      ...settings,
      dataDir: server.dataDir,
      member: server.name,
      address: { host: server.host, port: server.port, database: 'postgres' },
      credentials: { ...role('postgres', ''), password: null },
      replication: null,
      rewind: null,
    });
  };
  const planOf = (server: PostgresServer, parameters: Readonly<Record<string, string>> = {}): ServerPlan => ({
    parameters: { port: String(server.port), max_connections: '50', ...parameters },
    hba: null,
    ident: null,
    upstream: server === primary ? null : { member: 'one', host: primary.host, port: primary.port, slot: null },
    synchronousStandbyNames: null,
    primarySinceWallMs: null,
  });
  const setting = async (server: PostgresServer, name: string): Promise<unknown> =>
    Object.values((await server.query(`show ${name}`))[0] ?? {})[0];

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'one', postgres, layout: 'debian' });
    standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary, layout: 'debian' });
    ofPrimary = await managed(primary);
    ofStandby = await managed(standby);
  });
  afterAll(() => sandbox.close());

  test('it is configured where its configuration is, and starts again', async () => {
    expect(await ofPrimary.startObstacle(never)).toBeNull();
    await ofPrimary.configure(planOf(primary), never);
    expect(await readFile(join(primary.configDir, 'postgresql.conf'), 'utf8')).toContain('Written by slotkeeper');
    expect(existsSync(join(primary.dataDir, 'postgresql.conf'))).toBe(false);
    await ofPrimary.restart(planOf(primary), never);
    expect(await setting(primary, 'max_connections')).toBe('50');
    expect(await setting(primary, 'hba_file')).toBe(join(primary.configDir, 'pg_hba.conf'));
    expect(await setting(primary, 'ssl')).toBe('on');
  });

  test('it has the variables that its unit file gave it, after each restart', async () => {
    const key = async (): Promise<string | undefined> =>
      (await startEnvironmentOf((await primary.postmasterPid())!))?.environment['ARCHIVE_KEY'];
    await primary.stop();
    vi.stubEnv('ARCHIVE_KEY', 'of the unit file');
    await primary.start().finally(() => vi.unstubAllEnvs());
    expect(await key()).toBe('of the unit file');
    await ofPrimary.configure(planOf(primary), never);
    await ofPrimary.restart(planOf(primary), never);
    await ofPrimary.configure(planOf(primary), never);
    await ofPrimary.restart(planOf(primary), never);
    expect(await key()).toBe('of the unit file');
  });

  test('its data is copied anew, and it starts with the configuration that stayed', async () => {
    await ofStandby.configure(planOf(standby), never);
    await ofStandby.stop('fast', never);
    await ofStandby.removeData(never);
    await ofStandby.clone(
      { member: 'one', host: primary.host, port: primary.port, slot: null },
      primary.connUrl(),
      never,
    );
    await ofStandby.start(planOf(standby), null, never);
    expect(await standby.isInRecovery()).toBe(true);
    expect(await setting(standby, 'config_file')).toBe(join(standby.configDir, 'postgresql.conf'));
  });

  test('one that would not start again is not stopped', async () => {
    const hba = join(primary.configDir, 'pg_hba.conf');
    await rename(hba, `${hba}.away`);
    try {
      expect(await ofPrimary.startObstacle(never)).toMatch(/^hba_file is .*pg_hba\.conf, which postgres cannot read$/);
      await expect(ofPrimary.restart(planOf(primary), never)).rejects.toThrow(
        /not stopped, because it would fail to start/,
      );
      expect(await primary.isInRecovery()).toBe(false);
    } finally {
      await rename(`${hba}.away`, hba);
    }
  });

  test('a library and a file that are not there are left out, and told', async () => {
    const wrong = { shared_preload_libraries: 'pg_stat_statements, nowhere', hba_file: '/nowhere/hba' };
    await expect(ofPrimary.configure(planOf(primary, wrong), never)).rejects.toThrow(
      /rejects hba_file \(the server cannot read \/nowhere\/hba\), shared_preload_libraries \(nowhere is not installed\)/,
    );
    await ofPrimary.restart(planOf(primary, wrong), never);
    expect(await setting(primary, 'shared_preload_libraries')).toBe('pg_stat_statements');
  });
});
