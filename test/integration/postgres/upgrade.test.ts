import { existsSync } from 'node:fs';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeNewCluster } from '../../../src/commands/upgrade/postgres/new-cluster.ts';
import { runPgUpgrade } from '../../../src/commands/upgrade/postgres/pg-upgrade.ts';
import {
  claim,
  expectOldData,
  expectStart,
  lastPosition,
  lookAtOriginal,
} from '../../../src/commands/upgrade/postgres/upgrade.ts';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { workOn } from '../../../src/manage/postgres/conf/work-on.ts';
import type { ManagedContext } from '../../../src/postgres/control/managed-context.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { managedMember, role } from './managed-members.ts';
import { eachPostgresSince, never, superuser } from './servers.ts';

/** Of a version that upgrades lead to, so that a new cluster can be made by the same programs. */
describe.each((await eachPostgresSince(17)).slice(0, 1))('a server before its upgrade, $version', (postgres) => {
  let sandbox: Sandbox;
  let server: PostgresServer;
  let work: ManagedContext;
  const made = async (name: string, changed: Partial<ManagedContext['settings']> = {}): Promise<ManagedContext> =>
    workOn((await managedMember(sandbox, postgres, name, { credentials: superuser, ...changed })).settings);
  /** A cluster beside it, of the same version: what a new one may refuse is up to its configuration. */
  const makeBeside = async (target: ManagedContext): Promise<readonly string[]> => {
    await claim(target);
    const { major } = postgres;
    return makeNewCluster(work, target, { major, walDir: null }, await lookAtOriginal(work, never), never);
  };
  beforeAll(async () => {
    sandbox = await Sandbox.open();
    server = await startPrimary(sandbox, { name: 'alpha', postgres, settings: {}, layout: 'own' });
    const { host, port, dataDir } = server;
    const address = { host, port, database: 'postgres' };
    work = await made('work', { dataDir, address });
  });
  afterAll(() => sandbox.close());

  test('is followed by one that has neither the role nor the database of its agent yet', async () => {
    const address = { ...work.settings.address, database: 'app' };
    expect(await makeBeside(await made('other-names', { address, credentials: role('keeper', 'secret') }))).toEqual([]);
  });

  test('is not handed to pg_upgrade with a path that its shell would interpret', async () => {
    const target = await made('odd', { dataDir: join(server.home, 'new$(exit)') });
    const { server: facts } = await lookAtOriginal(work, never);
    const check = { server: facts, binDir: postgres.binDir, mode: 'copy', does: 'check', jobs: 1 } as const;
    await expect(runPgUpgrade(work, target, check, never)).rejects.toThrow('characters that pg_upgrade cannot handle');
  });

  test('lets its agent in without a password, and not on the socket', async () => {
    const hba = join(server.configDir, 'pg_hba.conf');
    const before = await readFile(hba, 'utf8');
    await writeFile(hba, before.replaceAll(/^(local .*)trust$/gm, '$1scram-sha-256'));
    expect(await makeBeside(await made('no-password'))).toEqual([]);
    await writeFile(hba, before);
  });

  test('has all huge pages of this machine', async () => {
    const settings = join(server.configDir, 'postgresql.conf');
    const before = await readFile(settings, 'utf8');
    await appendFile(settings, 'huge_pages = on\n');
    expect(await makeBeside(await made('no-huge-pages'))).toEqual([]);
    await writeFile(settings, before);
  });

  test('has files that its pg_hba.conf names: they come along', async () => {
    const hba = join(server.configDir, 'pg_hba.conf');
    const before = await readFile(hba, 'utf8');
    await writeFile(join(server.configDir, 'people'), 'postgres\n');
    await writeFile(join(server.configDir, 'more.conf'), 'local all @people trust\n');
    await writeFile(hba, `include more.conf\ninclude ${join(server.dataDir, 'rest.conf')}\n`);
    await writeFile(join(server.dataDir, 'rest.conf'), before);
    const target = await made('with-lists');
    expect(await makeBeside(target)).toEqual([]);
    const { root } = target.place.directory;
    expect(await readFile(join(root, 'pg_hba.conf'), 'utf8')).toContain(`include ${join(root, 'rest.conf')}`);
    await writeFile(hba, before);
  });

  test('has a file beside its pg_hba.conf that the new one lacks: that is what people are told', async () => {
    const hba = join(server.configDir, 'pg_hba.conf');
    const before = await readFile(hba, 'utf8');
    await writeFile(hba, `local all @admins trust\n${before}`);
    await expect(makeBeside(await made('no-list'))).rejects.toThrow(/could not open file .*admins/s);
    await writeFile(hba, before);
  });

  // It tells whether a server still recovers.
  const canTell = existsSync(join(postgres.binDir, 'pg_controldata'));
  test.runIf(canTell)('has a library for each session that the new one lacks', async () => {
    const settings = join(server.configDir, 'postgresql.conf');
    const before = await readFile(settings, 'utf8');
    await appendFile(settings, "session_preload_libraries = 'of_the_old_version'\n");
    await expect(makeBeside(await made('no-library'))).rejects.toThrow('of_the_old_version');
    await writeFile(settings, before);
  });

  test('is the way back only while its data is there', async () => {
    const { systemIdentifier } = (await lookAtOriginal(work, never)).server;
    await expectOldData(work, systemIdentifier);
    await expectStart(work, never);
    await expect(expectOldData(work, '1')).rejects.toThrow('contains the data of another cluster');
    await expect(expectOldData(await made('deleted'), systemIdentifier)).rejects.toThrow('contains no data');
  });

  test('is not touched where a slip in its files would keep it from starting again', async () => {
    expect((await lookAtOriginal(work, never)).server.superuser).toBe('postgres');
    await appendFile(join(server.configDir, 'postgresql.conf'), "shared_bufers = '1GB'\n");
    await expect(lookAtOriginal(work, never)).rejects.toThrow(
      /would fail to restart; fix its configuration first: .*shared_bufers/s,
    );
    await expect(expectStart(work, never)).rejects.toThrow(/so the new one keeps running: .*shared_bufers/s);
  });

  test.runIf(canTell)('has crashed for good: no consumer has read further than its WAL files go', async () => {
    const [row] = await server.query<{ at: string }>('select pg_switch_wal(), pg_current_wal_insert_lsn()::text as at');
    // It can not be started: the slip is still there.
    await server.kill();
    const end = await lastPosition(work, never);
    expect(end).toBeGreaterThan(parseLsn(row?.at ?? '') ?? end);
    expect(end % BigInt(2 ** 24)).toBe(0n);
  });
});
