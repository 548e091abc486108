// pgBackRest and Barman as Debian packages them, set up for one server, and the samples of docs/backups with their own names.

import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { slotkeeperScript, type SandboxMember } from '../../sandbox/cluster.ts';
import { makeOwned } from '../../sandbox/base-backup.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { serverUser } from '../../sandbox/server-user.ts';
import { debianPackages, librariesOf } from '../consumers/debian.ts';

export interface BackupTool {
  readonly name: string;
  /** What the server archives with. */
  readonly archiveCommand: string;
  /** For a server with its data there. */
  readonly restoreCommand: (dataDir: string) => string;
  /** Lets the tool accept or reject what the archive command has delivered. */
  readonly takeIn: () => Promise<unknown>;
  readonly backup: () => Promise<unknown>;
  /** Keeps the newest backup, whoever needs WAL from before it. */
  readonly expireBlindly: () => Promise<unknown>;
  /** The sample script, which asks slotkeeper first; resolves to what it says. */
  readonly expire: () => Promise<string>;
  /** Puts the newest backup into an empty folder of the server's user. */
  readonly restore: (dataDir: string) => Promise<unknown>;
  readonly backups: () => Promise<number>;
}

export const backupTools = { pgBackRest: setUpPgbackrest, Barman: setUpBarman } as const;

async function setUpPgbackrest(sandbox: Sandbox, { server, agent }: SandboxMember): Promise<BackupTool> {
  const package_ = await debianPackages('pgbackrest');
  const home = await sandbox.makeFolder('pgbackrest', 'server');
  const config = join(home, 'pgbackrest.conf');
  await writeFile(
    config,
    `[global]
repo1-path=${home}/repo
lock-path=${home}/lock
log-path=${home}/log
spool-path=${home}/spool
log-level-console=warn
start-fast=y
compress-type=lz4
expire-auto=n
archive-timeout=30
repo1-retention-full=9
[shop]
pg1-path=${server.dataDir}
pg1-port=${server.port}
pg1-socket-path=${server.home}
pg1-user=postgres
`,
  );
  await chmod(config, 0o644);
  const bin = await makeBin(home, agent.configFile, {
    pgbackrest: `${asServer()}export LD_LIBRARY_PATH='${await librariesOf(package_)}'
exec '${package_}/usr/bin/pgbackrest' --config='${config}' "$@"`,
  });
  const file = join(bin, 'pgbackrest');
  const call = (...args: readonly string[]): Promise<string> => run(file, ['--stanza=shop', ...args], { cwd: home });
  await call('stanza-create');
  return {
    name: 'pgBackRest',
    archiveCommand: `${file} --stanza=shop archive-push %p`,
    restoreCommand: (dataDir) => `${file} --stanza=shop --pg1-path=${dataDir} archive-get %f "%p"`,
    takeIn: () => Promise.resolve(),
    backup: () => call('--type=full', 'backup'),
    expireBlindly: () => call('--repo1-retention-full=1', 'expire'),
    expire: () => runSample('expire-pgbackrest.sh', bin, home),
    restore: (dataDir) => call(`--pg1-path=${dataDir}`, '--type=none', 'restore'),
    backups: async () => (await call('info')).match(/full backup: /g)?.length ?? 0,
  };
}

async function setUpBarman(sandbox: Sandbox, { server, agent }: SandboxMember): Promise<BackupTool> {
  const package_ = await debianPackages('barman');
  const home = await sandbox.makeFolder('barman', 'server');
  const config = join(home, 'barman.conf');
  const incoming = join(home, 'shop', 'incoming');
  await makeOwned(join(home, 'shop'));
  await makeOwned(incoming);
  await writeFile(
    config,
    `[barman]
barman_home = ${home}
barman_user = ${serverUser()?.name ?? userInfo().username}
log_file = ${home}/barman.log
barman_lock_directory = ${home}
[shop]
description = shop
conninfo = host=${server.host} port=${server.port} user=postgres dbname=postgres
streaming_conninfo = host=${server.host} port=${server.port} user=postgres
backup_method = postgres
archiver = on
immediate_checkpoint = true
path_prefix = ${server.binDir}
`,
  );
  const bin = await makeBin(home, agent.configFile, {
    barman: `${asServer()}export PATH="$PATH:${package_}/usr/bin" LD_LIBRARY_PATH='${await librariesOf(package_)}' PYTHONPATH='${package_}/usr/lib/python3/dist-packages'
exec /usr/bin/python3 '${package_}/usr/bin/barman' --config '${config}' "$@"`,
  });
  const file = join(bin, 'barman');
  const call = (...args: readonly string[]): Promise<string> => run(file, args, { cwd: home });
  const list = async (): Promise<readonly string[]> =>
    (await call('list-backup', '--minimal', 'shop')).split('\n').filter((line) => line !== '');
  return {
    name: 'Barman',
    archiveCommand: `cp %p ${incoming}/%f`,
    restoreCommand: () => `${file} get-wal shop %f > "%p"`,
    takeIn: async () => {
      await call('archive-wal', 'shop');
      // This parses every later history file.
      await call('show-backup', 'shop', 'latest');
    },
    backup: async () => {
      // `barman cron` would return before this has run.
      await call('archive-wal', 'shop');
      await call('backup', 'shop', '--wait');
    },
    expireBlindly: async () => {
      for (const backup of (await list()).slice(1)) await call('delete', 'shop', backup);
    },
    expire: () => runSample('expire-barman.sh', bin, home),
    restore: (dataDir) => call('recover', '--get-wal', 'shop', 'latest', dataDir),
    backups: async () => (await list()).length,
  };
}

/** What root had written, the server could not archive to. A file out of the archive goes to where root wants it. */
function asServer(): string {
  const { uid, gid } = serverUser() ?? {};
  if (uid === undefined) return '';
  return `[ "$(id -u)" = 0 ] && case "$*" in *archive-get*) ;; *)
  exec setpriv --reuid=${uid} --regid=${gid} --clear-groups "$0" "$@" ;; esac\n`;
}

/** A folder with these scripts and `slotkeeper`, for the PATH. */
async function makeBin(home: string, agentFile: string, scripts: Readonly<Record<string, string>>): Promise<string> {
  const bin = join(home, 'bin');
  await mkdir(bin);
  const slotkeeper = `exec '${process.execPath}' '${slotkeeperScript()}' "$@" --config '${agentFile}'`;
  for (const [name, text] of Object.entries({ ...scripts, slotkeeper })) {
    await writeFile(join(bin, name), `#!/bin/sh\n${text}\n`);
    await chmod(join(bin, name), 0o755);
  }
  return bin;
}

/** A sample that keeps one backup instead of two. */
async function runSample(name: string, bin: string, home: string): Promise<string> {
  const text = await readFile(fileURLToPath(new URL(`../../../docs/backups/${name}`, import.meta.url)), 'utf8');
  if (!text.includes('keep=2\n')) throw new Error(`${name} does not say how many backups it keeps`);
  const file = join(home, name);
  await writeFile(file, text.replace('keep=2\n', 'keep=1\n'));
  return run('/bin/sh', [file], { cwd: home, env: { PATH: `${bin}:${process.env['PATH'] ?? ''}` } });
}
