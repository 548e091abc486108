import { readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Lsn, parseLsn } from '../../../src/domain/lsn.ts';
import { defaultWalSegmentBytes as segmentBytes } from '../../../src/domain/server.ts';
import { dataDirectory, walFileName } from '../../../src/postgres/files/data-directory.ts';
import { runCopy } from '../../../src/slots/postgres/copy/copy.ts';
import { createLocalServer } from '../../../src/slots/postgres/local-server.ts';
import { rebuildMappings } from '../../../src/slots/postgres/mappings/write-mappings.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { slotsOn } from '../../support/cluster-state.ts';
import { restartpoint } from '../../support/differential/trial.ts';
import { eventually } from '../../support/eventually.ts';
import { copyParts } from './copy-parts.ts';
import { logicalSlot, lookUntil, never, postgresUnderTest, settingsFor } from './servers.ts';

async function filesOn({ dataDir }: PostgresServer): Promise<Record<string, string>> {
  const { mappings } = dataDirectory(dataDir);
  const files: Record<string, string> = {};
  for (const name of await readdir(mappings)) files[name] = await readFile(join(mappings, name), 'base64');
  return files;
}

describe.each(await postgresUnderTest())('rewrite mappings on PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;
  let start: Lsn;

  const position = async (call = 'pg_current_wal_flush_lsn()'): Promise<Lsn> =>
    parseLsn((await primary.query<{ lsn: string }>(`select ${call}::text as lsn`))[0]!.lsn)!;
  const rebuild = async (starts: readonly Lsn[]) =>
    rebuildMappings(dataDirectory(primary.dataDir), { starts, until: await position(), segmentBytes });
  const segmentOf = (server: PostgresServer, lsn: Lsn): string =>
    join(server.dataDir, 'pg_wal', walFileName(1, lsn, segmentBytes));
  const prepare = (replace: readonly string[] = []) =>
    copyParts(settingsFor(standby)).prepare({
      primaryUrl: primary.connUrl(),
      slots: [{ name: 'orders', database: 'postgres', plugin: 'test_decoding' }],
      replace,
    });

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'one', postgres, settings: { autovacuum: false } });
    standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary });
    await primary.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    start = parseLsn((await slotsOn(primary)).get('orders')!.restart!)!;
    // More than the 1,000 entries that one record holds.
    const columns = Array.from({ length: 1_200 }, (_, index) => `c${index} int`);
    await primary.query(`create table wide (${columns.join(', ')}, primary key (c0)); create role reader`);
    await primary.query('vacuum full pg_attribute, pg_authid');
    await primary.query('select pg_switch_wal()');
    await primary.query('begin; savepoint s; cluster pg_index using pg_index_indexrelid_index; commit');
  });
  afterAll(() => sandbox.close());

  test('a slot is not copied while its WAL is unreadable', async () => {
    await standby.untilReplayed(primary);
    const path = segmentOf(standby, start);
    const contents = await readFile(path);
    await truncate(path, Number(start % BigInt(segmentBytes)) + 16_384);
    expect((await prepare()).slots).toEqual([]);
    await writeFile(path, contents);
  });

  test('a copy has those that were replayed between its preparation and the restart', async () => {
    const work = await prepare();
    await primary.query('vacuum full pg_class');
    await restartpoint(standby, primary);
    expect(await filesOn(standby)).toEqual({});
    await runCopy(copyParts(settingsFor(standby)).place, work, never);
    expect(await filesOn(standby)).toEqual(await filesOn(primary));
  });

  test('a standby does not stay down for them: the agent adds the rest while it runs', async () => {
    const settings = { ...settingsFor(standby), slotNotes: () => undefined };
    const agent = createLocalServer(settings);
    onTestFinished(() => agent.close());
    const untilComplete = (): Promise<unknown> =>
      lookUntil(agent, ({ slots }) => logicalSlot(slots, 'orders').mappings?.kind === 'complete');
    // This proof must not pass to the replacement.
    await untilComplete();
    const work = await prepare(['orders']);
    await primary.query('vacuum full pg_class');
    await standby.untilReplayed(primary);
    const { mappings } = dataDirectory(standby.dataDir);
    for (const name of await readdir(mappings)) await rm(join(mappings, name));
    const { copied } = await runCopy({ ...copyParts(settings).place, mappingsWithinMs: 0 }, work, never);
    expect(copied).toMatchObject([{ name: 'orders', mayLackMappings: true }]);
    await eventually(untilComplete, { what: 'the check of the mappings' });
    expect(await filesOn(standby)).toEqual(await filesOn(primary));
  });

  test('missing and short files are rebuilt exactly, also past a record that a crash cut off', async () => {
    await standby.stop();
    const cutAt = await position(`pg_logical_emit_message(true, 'test', repeat('x', ${segmentBytes}))`);
    await primary.kill();
    await rm(segmentOf(primary, cutAt));
    await primary.start();
    await primary.query('vacuum full pg_type');
    const original = await filesOn(primary);
    const paths = Object.keys(original).map((name) => join(dataDirectory(primary.dataDir).mappings, name));
    expect(paths.length).toBeGreaterThanOrEqual(5);
    for (const [index, path] of paths.entries()) await (index % 2 === 0 ? rm(path) : truncate(path, 10));
    expect((await rebuild([start]))(start)).toBeNull();
    expect(await filesOn(primary)).toEqual(original);
    // It opens every file for writing, so this checks their owner.
    await primary.query('checkpoint');
  });

  test('missing WAL affects only the slots that restart before it', async () => {
    const later = await position();
    await primary.query('vacuum full pg_class');
    await rm(segmentOf(primary, start + BigInt(segmentBytes)));
    const lackingFor = await rebuild([start, later]);
    expect(lackingFor(start)?.message).toMatch(/the WAL at 0\/\w+ is missing or invalid/);
    expect(lackingFor(later)).toBeNull();
  });
});
