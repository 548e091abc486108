// The lab's checks and tools, on hosts without a cluster.

import { appendFile, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { expect, onTestFinished, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { Backup } from '../../support/network/backup.ts';
import { offsetClock, withSteppingClock } from '../../support/network/clock.ts';
import type { Host } from '../../support/network/hosts.ts';
import { dataDirOf } from '../../support/network/member-file.ts';
import { fullNameOf, NameServer } from '../../support/network/name-server.ts';
import { neighborDirOf, neighborPort, Neighbors } from '../../support/network/neighbors.ts';
import { Network } from '../../support/network/network.ts';
import { withClient } from '../../support/network/sql.ts';

const { binDir } = await findPostgres(15);
const timeoutMs = 60_000;

async function hostsForTest(...hosts: readonly Host[]): Promise<{ sandbox: Sandbox; network: Network }> {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  return { sandbox, network: await Network.build(sandbox, [...hosts, 'client'], 'client') };
}

function sql(network: Network, port: number, text: string): Promise<unknown[]> {
  return withClient({ host: network.path('n1'), port }, async (client) => (await client.query<object>(text)).rows);
}

test('every way of touching the unrelated server is noticed, and a reboot is not one', async () => {
  const { network } = await hostsForTest('n1');
  const neighbors = new Neighbors(network, binDir);
  const dataDir = neighborDirOf(network, 'n1');
  const pgCtl = (...args: readonly string[]): Promise<string> =>
    network.machine('n1').run({ command: join(binDir, 'pg_ctl'), args: ['-D', dataDir, ...args] });
  const untilNoticed = (change: string): Promise<unknown> =>
    eventually(async () => (await neighbors.changes(['n1'])).some((line) => line.includes(change)), {
      what: `the report that the server ${change}`,
      timeoutMs,
    });
  expect(dataDir.startsWith(dataDirOf(network, 'n1'))).toBe(true);
  await neighbors.start('n1');
  expect(await neighbors.changes(['n1'])).toEqual([]);

  await pgCtl('reload');
  await untilNoticed('was reloaded');
  await appendFile(join(dataDir, 'postgresql.auto.conf'), '# edited\n');
  await untilNoticed('has other settings');
  await writeFile(join(dataDir, 'stray'), '');
  await untilNoticed('has other files');
  const [writer] = await sql(
    network,
    neighborPort,
    "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'",
  );
  await pgCtl('kill', 'KILL', String((writer as { pid: number }).pid));
  await untilNoticed('went through crash recovery');
  await pgCtl('stop');
  await untilNoticed('does not answer');

  await network.powerOff(['n1']);
  await network.powerOn('n1');
  await neighbors.start('n1');
  expect(await neighbors.changes(['n1'])).toEqual([]);
  await pgCtl('restart', '--log', network.path('n1', 'restart.log'));
  await untilNoticed('was restarted');
});

test('a restore that stops at a hole in the archive is noticed', async () => {
  const { sandbox, network } = await hostsForTest('n1');
  const backup = new Backup(network, binDir, await sandbox.makeFolder('archive', 'server'));
  const dataDir = dataDirOf(network, 'n1');
  const query = (text: string): Promise<unknown[]> => sql(network, 5432, text);
  const initdb = ['--no-sync', '--username=postgres', '--wal-segsize=1', dataDir];
  await network.machine('n1').run({ command: join(binDir, 'initdb'), args: initdb });
  const settings = ['listen_addresses=', 'fsync=off', 'archive_mode=on', `archive_command=${backup.archiveCommand}`];
  await network.spawn('n1', 'postgres', {
    command: join(binDir, 'postgres'),
    args: ['-D', dataDir, '-k', network.path('n1'), ...settings.map((setting) => `--${setting}`)],
  });
  await eventually(() => query('CREATE TABLE numbers AS SELECT 1 AS id'), { what: 'the server', timeoutMs });
  await backup.take('n1');
  await query('INSERT INTO numbers VALUES (2)');
  expect(await backup.differencesFrom('n1')).toEqual([]);

  const last = (await readdir(backup.archive)).filter((name) => /^[\dA-F]{24}$/.test(name)).sort();
  await rm(join(backup.archive, last.at(-1)!));
  await query('DELETE FROM numbers WHERE id = 1');
  expect(await backup.differencesFrom('n1')).toEqual([
    expect.stringContaining('lacks 1 of 1 rows, from row 2'),
    expect.stringContaining('has 1 rows that the primary lacks, from row 1'),
  ]);
});

test('only the chosen name is slow, and a name follows its replaced host', async () => {
  const { network } = await hostsForTest('n1', 'n2', 'n3');
  const names = new NameServer(network);
  await names.start();
  const resolve = async (name: string, seconds: number): Promise<string | undefined> => {
    const script = `timeout ${seconds} getent ahostsv4 ${name} || echo "status:$?"`;
    return (await network.machine('n1').run({ command: 'sh', args: ['-c', script] })).split(/\s/)[0];
  };
  const before = network.addressOf('n3');
  await network.replace('n3');
  names.slowDown(['n2']);
  const answers = await Promise.all([
    resolve(fullNameOf('n2'), 1),
    resolve(fullNameOf('n3'), 7),
    resolve('n4.lab.test', 7),
  ]);
  // The status of timeout, and that of getent for an unknown name.
  expect(answers).toEqual(['status:124', network.addressOf('n3'), 'status:2']);
  expect(network.addressOf('n3')).not.toBe(before);
});

test("a clock step reaches one host's agent and lifeline only", async () => {
  const { sandbox, network } = await hostsForTest('n1');
  const build = await sandbox.makeFolder('build');
  const entries = ['dist/bin.js', 'dist/lifeline/main.js'];
  await mkdir(join(build, 'dist/lifeline'), { recursive: true });
  await writeFile(join(build, 'package.json'), '{ "type": "module" }');
  for (const entry of entries) await writeFile(join(build, entry), '#!/usr/bin/env node\nconsole.log(Date.now());');
  const copy = await sandbox.makeFolder('copy');
  await withSteppingClock(join(build, 'dist/bin.js'), copy);
  const daysAhead = async (host: Host, entry: string): Promise<number> => {
    const printed = await network.machine(host).run({ command: process.execPath, args: [join(copy, entry)] });
    return (Number(printed) - Date.now()) / 86_400_000;
  };
  await offsetClock(network.machine('n1'), 86_400);
  for (const entry of entries) {
    expect(await daysAhead('n1', entry)).toBeCloseTo(1, 1);
    expect(await daysAhead('client', entry)).toBeCloseTo(0, 1);
  }
});
