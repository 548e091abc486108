import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeOwned } from '../../sandbox/base-backup.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import { logFileOf, type ClusterUnderTest } from '../cluster.ts';
import type { Tools } from './tool-failover.ts';

/** Whether the package `postgresql-<major>-repmgr` is installed for these binaries. */
export function hasRepmgr(binDir: string): boolean {
  return existsSync(join(binDir, 'repmgr')) && existsSync(join(binDir, 'repmgrd'));
}

/** repmgr over servers that stream already: registered, and each with a repmgrd that promotes by itself. */
export async function startRepmgr({ sandbox, members }: ClusterUnderTest): Promise<Tools> {
  const servers = [...members.values()].map(({ server }) => server);
  const [primary] = servers;
  await primary?.query('create database repmgr');
  for (const [index, server] of servers.entries()) await writeOwned(configFile(server), configOf(server, index + 1));
  for (const server of servers) {
    const words = server === primary ? ['primary', 'register'] : ['standby', 'register', '--wait-sync=30'];
    await runAsServer(join(server.binDir, 'repmgr'), ['-f', configFile(server), ...words, '--force'], server.home);
  }
  const daemons = new Map<string, SandboxProcess>();
  for (const member of members.values()) {
    const { server } = member;
    daemons.set(
      server.name,
      await sandbox.spawn({
        name: `repmgrd-${server.name}`,
        command: join(server.binDir, 'repmgrd'),
        args: ['-f', configFile(server), '--daemonize=false', '--no-pid-file'],
        logFile: logFileOf(member, 'repmgrd'),
        cwd: server.home,
        user: 'server',
      }),
    );
  }
  return daemons;
}

function configFile({ home }: PostgresServer): string {
  return join(home, 'repmgr.conf');
}

function configOf(server: PostgresServer, id: number): string {
  const { name, host, port, dataDir, binDir } = server;
  const repmgr = `${join(binDir, 'repmgr')} -f ${configFile(server)}`;
  const settings = {
    node_id: id,
    node_name: name,
    conninfo: `host=${host} port=${port} user=postgres dbname=repmgr connect_timeout=2`,
    data_directory: dataDir,
    pg_bindir: binDir,
    use_replication_slots: 'yes',
    failover: 'automatic',
    promote_command: `${repmgr} standby promote`,
    follow_command: `${repmgr} standby follow --upstream-node-id=%n`,
    reconnect_attempts: 3,
    reconnect_interval: 1,
    monitor_interval_secs: 1,
  };
  return Object.entries(settings)
    .map(([key, value]) => `${key}='${value}'\n`)
    .join('');
}
