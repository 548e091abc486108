// Records what a release stores, as <commit>.json in this folder: npx tsx test/support/released/record.ts <commit>
// The release's own code writes every value. Only the sandbox's path and the boot ID are replaced afterwards.

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { restorePointsIn } from '../../../src/commands/backup/postgres/last-note.ts';
import type * as StatusCodec from '../../../src/consul/codec/status.ts';
import { dataDirectory, ownershipOf, walFilesIn, walFileStart } from '../../../src/postgres/files/data-directory.ts';
import { bootId } from '../../../src/process/process-table.ts';
import { startCluster } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { agentOf } from '../../suites/upgrade/agent-of.ts';
import { timeoutMs, untilReady, untilSlots } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../managed-cluster.ts';
import type { Recording } from './recording.ts';

const major = 15;
const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('usage: record.ts <commit>');
const program = await agentOf(commit);

/** A cluster of the release with two slots, after a switchover and the removal of one slot. */
async function recordCluster(sandbox: Sandbox): Promise<Recording> {
  const slot = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };
  const cluster = await startCluster(sandbox, {
    ...{ scope: 'shop', ha: 'manage', major },
    members: [
      { name: 'alpha', upstream: null },
      { name: 'beta', upstream: 'alpha' },
    ],
    dynamicConfig: { synchronous_mode: true, failsafe_mode: true, slots: { orders: slot, audit: slot } },
  });
  const [alpha, beta] = [cluster.member('alpha'), cluster.member('beta')];
  const command = (...words: readonly string[]): Promise<string> =>
    run(process.execPath, [program, ...words, '--force', '--config', beta.agent.configFile]);
  await alpha.agent.start(program);
  await untilWhole(cluster, ['alpha']);
  await beta.agent.start(program);
  await untilReady(cluster, ['orders', 'audit'], ['beta'], 'alpha');
  await untilStandbysAreSynchronous(cluster);
  await command('switchover', '--candidate', 'beta');
  await untilWhole(cluster);
  await command('edit-config', '--set', 'slots.audit=null');
  for (const { server } of [beta, alpha]) await untilSlots(server, { lacks: ['audit'] });
  await untilReady(cluster, ['orders'], ['alpha'], 'beta');
  await eventually(async () => (await cluster.read()).slotHistory?.value, { what: 'the slot history' });
  // The agents publish a removal, and note it in their files, some time after the slot is gone.
  await eventually(
    async () => {
      const { status, members } = await cluster.read();
      const ledger = JSON.parse(await readFile(join(beta.server.dataDir, 'slotkeeper.state.json'), 'utf8')) as {
        readonly clusterSlots?: readonly string[];
      };
      return (
        status?.value?.extras?.logical.has('audit') === false &&
        [...members.values()].every(({ value }) => value?.slots.has('audit') === false) &&
        ledger.clusterSlots?.includes('audit') !== true
      );
    },
    { what: 'the end of the removal', timeoutMs },
  );
  const { entries } = await cluster.client.readPrefix(cluster.keys.prefix, {
    index: 0,
    waitMs: 0,
    signal: AbortSignal.timeout(5_000),
  });
  await beta.server.query('select pg_switch_wal()');
  const keys = Object.fromEntries(entries.map(({ key, value }) => [key, value ?? '']));
  return {
    keys,
    ...(await compactStatusOf(keys[cluster.keys.status] ?? '')),
    files: await filesOf(beta.server.dataDir),
    restorePoints: await restorePointsOf(beta.server.dataDir),
  };
}

async function compactStatusOf(text: string): Promise<Pick<Recording, 'compactStatus'>> {
  const codec = (await import(join(dirname(program), 'consul/codec/status.js'))) as typeof StatusCodec;
  const status = codec.decodeStatus(text, () => undefined);
  if (status?.extras == null) throw new Error(`the release cannot read its own status: ${text}`);
  const compactStatus = codec.encodeStatus({ ...status, extras: { ...status.extras, isCompact: true } });
  return compactStatus.includes('"format_version":2') ? { compactStatus } : {};
}

async function restorePointsOf(root: string): Promise<readonly string[]> {
  const { wal } = dataDirectory(root);
  const names: string[] = [];
  for (const name of (await walFilesIn(wal)).filter((file) => file.startsWith('00000002'))) {
    const bytes = await readFile(join(wal, name));
    names.push(
      ...(restorePointsIn(bytes, walFileStart(name, bytes.length), major, null, new Uint8Array())?.names ?? []),
    );
  }
  return names;
}

/** Every JSON file of slotkeeper in and beside a data directory. */
async function filesOf(root: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const name of (await readdir(dirname(root), { recursive: true })).sort()) {
    if (!/^data[./](slotkeeper|patroni)/.test(name)) continue;
    const text = await readFile(join(dirname(root), name), 'utf8').catch(() => '');
    if (text.startsWith('{')) files[name] = text;
  }
  return files;
}

/** Files that exist only during some work, from the release's functions. Older releases lack some of the modules. */
async function recordInterruptedWork(sandbox: Sandbox): Promise<Record<string, string>> {
  const modules = await readdir(dirname(program), { recursive: true });
  const call = async (file: string, name: string, ...args: readonly unknown[]): Promise<unknown> => {
    const path = modules.find((one) => one.startsWith('postgres/') && one.endsWith(`/${file}.js`));
    if (path === undefined) return null;
    const { [name]: write } = (await import(join(dirname(program), path))) as Record<
      string,
      (...all: unknown[]) => unknown
    >;
    if (write === undefined) throw new Error(`${path} does not export ${name}`);
    return write(...args);
  };
  const root = join(await sandbox.makeFolder('interrupted', 'self'), 'data');
  await mkdir(join(root, 'slotkeeper.copy'), { recursive: true, mode: 0o700 });
  await writeFile(join(root, 'pg_hba.conf'), 'local all all peer\n');
  const directory = dataDirectory(root);
  const place = await call('place', 'placeOf', { dataDir: root, configDir: null, pgpass: null });
  await call('unfinished', 'mark', place, null, 'clone');
  const intent = await call(
    'copy-staging',
    'copyIntent',
    'beta',
    [{ name: 'orders', state: { restartLsn: 0x3000028n } }],
    ['audit'],
  );
  await call('copy-staging', 'writeIntent', directory, intent, await ownershipOf(directory));
  await call('kept-layout', 'keepLayout', { place, user: null });
  const old = { dataDir: root, binDir: '/usr/lib/postgresql/15/bin', identifier: '1' };
  const made = { dataDir: `${root}-18`, binDir: '/usr/lib/postgresql/18/bin', identifier: '2', isOpen: false };
  await call(
    'upgrade-note',
    'writeUpgradeNote',
    { old, new: made, keys: { 'service/shop/history': '[]' }, former: null },
    null,
  );
  const ready = join(sandbox.folder, 'ready');
  const server = await sandbox.spawn({
    ...{ name: 'environment', command: '/usr/bin/env', logFile: join(sandbox.folder, 'server.log') },
    args: ['-i', 'PGBACKREST_STANZA=shop', '/bin/sh', '-c', ': > "$0"; sleep 60; :', ready],
  });
  await eventually(() => existsSync(ready), { what: 'the process to start' });
  await call('kept-environment', 'saveStartEnvironment', { place, user: null }, server.pid);
  return filesOf(root);
}

const sandbox = await Sandbox.open();
try {
  const interrupted = await recordInterruptedWork(sandbox);
  const { files, ...rest } = await recordCluster(sandbox);
  const text = JSON.stringify({ ...rest, files: { ...files, ...interrupted } }, null, 2);
  const portable = text.replaceAll(sandbox.folder, '/srv/example').replaceAll(bootId(), 'BOOT_ID');
  await writeFile(new URL(`${commit}.json`, import.meta.url), `${portable}\n`);
} finally {
  await sandbox.close();
}
