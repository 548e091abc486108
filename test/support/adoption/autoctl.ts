import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { byAutoctl } from '../../../src/commands/init/server-commands.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import { freePort } from '../../sandbox/ports.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { resolveCommand, runAsServer } from '../../sandbox/server-user.ts';
import { logFileOf } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { editFile } from '../member-file.ts';
import type { Tools } from './tool-failover.ts';

const autoctl = resolveCommand('pg_autoctl');
const timeoutMs = 120_000;
const common = ['--auth=trust', '--no-ssl', '--hostname=127.0.0.1'];

/** Whether the packages `pg-auto-failover-cli` and `postgresql-<major>-auto-failover` are installed for these binaries. */
export function hasAutoctl(binDir: string): boolean {
  return autoctl !== undefined && existsSync(join(dirname(binDir), 'lib', 'pgautofailover.so'));
}

/** Gives servers that stream already to pg_auto_failover, with a monitor, and follows docs/other-failover-tools.md up to the agents. */
export async function startAutoctl(sandbox: Sandbox, members: readonly SandboxMember[]): Promise<Tools> {
  const [first] = members;
  if (first === undefined) throw new Error('a cluster has members');
  const monitor = await startMonitor(sandbox, first.server);
  for (const { server } of members) await server.stop();
  const tools = new Map<string, SandboxProcess>();
  for (const member of members) {
    const { name, server } = member;
    // It makes its standbys itself.
    if (server !== first.server) await rm(server.dataDir, { recursive: true });
    const place = [`--pgdata=${server.dataDir}`, `--pgctl=${join(server.binDir, 'pg_ctl')}`];
    const address = [`--pgport=${server.port}`, '--pghost=127.0.0.1', '--username=postgres', `--name=${name}`];
    const words = ['create', 'postgres', ...place, ...address, `--monitor=${monitor}`, ...common];
    await runAsServer(autoctl ?? '', words, server.home);
    tools.set(name, await run(sandbox, server, logFileOf(member, 'pg_autoctl')));
    await eventually(() => server.isInRecovery().then(() => true), { what: `${name} to run`, timeoutMs });
  }
  await untilSettled(monitor, members.length);
  for (const { server } of members) await server.alterSystem({ wal_level: 'logical' });
  for (const { server } of members.slice(1)) {
    await server.stop();
    await eventually(() => isLogical(server), { what: `pg_autoctl to start ${server.name}`, timeoutMs });
    await untilSettled(monitor, members.length);
  }
  const { home, dataDir: place } = first.server;
  for (const words of [['switchover'], ['promotion', `--name=${first.name}`]]) {
    await runAsServer(autoctl ?? '', ['perform', ...words, `--pgdata=${place}`], home);
    await untilSettled(monitor, members.length);
  }
  for (const member of members) {
    const { dataDir, binDir, home } = member.server;
    // As `slotkeeper init` writes them. Its files are in the home of whoever runs it.
    const { start, stop } = byAutoctl(dataDir, binDir);
    const commands = { start: `export HOME=${home}; ${start}`, stop: `export HOME=${home}; ${stop}` };
    await editFile(member, ({ postgresql }) => (postgresql['commands'] = commands));
  }
  return tools;
}

async function isLogical(server: PostgresServer): Promise<boolean> {
  const [row] = await server.query<{ wal_level: string }>('show wal_level');
  return row?.wal_level === 'logical';
}

/** Until one of so many members is the primary, the others are its standbys, and nobody is on the way to another state. */
async function untilSettled(monitor: string, count: number): Promise<void> {
  const sql = `select current_group_state as is, assigned_group_state as becomes from pgautofailover.current_state('default')`;
  await eventually(
    async () => {
      const client = new pg.Client({ connectionString: monitor });
      await client.connect();
      try {
        const { rows } = await client.query<{ is: string; becomes: string }>(sql);
        const settled = rows.filter((row) => row.is === row.becomes && /^(primary|secondary)$/.test(row.is));
        if (settled.length === count) return true;
        throw new Error(rows.map((row) => `${row.is} → ${row.becomes}`).join(', '));
      } finally {
        await client.end();
      }
    },
    { what: 'pg_auto_failover to settle', timeoutMs, intervalMs: 250 },
  );
}

/** Resolves to its address. */
async function startMonitor(sandbox: Sandbox, { binDir }: PostgresServer): Promise<string> {
  const home = await sandbox.makeFolder('monitor', 'server');
  const [dataDir, port] = [join(home, 'data'), await freePort()];
  const place = [`--pgdata=${dataDir}`, `--pgctl=${join(binDir, 'pg_ctl')}`, `--pgport=${port}`];
  await runAsServer(autoctl ?? '', ['create', 'monitor', ...place, ...common], home);
  await run(sandbox, { name: 'monitor', home, dataDir }, join(home, 'pg_autoctl.log'));
  return `postgres://autoctl_node@127.0.0.1:${port}/pg_auto_failover?sslmode=disable`;
}

function run(
  sandbox: Sandbox,
  { name, home, dataDir }: { readonly name: string; readonly home: string; readonly dataDir: string },
  logFile: string,
): Promise<SandboxProcess> {
  return sandbox.spawn({
    name: `autoctl-${name}`,
    command: autoctl ?? '',
    args: ['run', `--pgdata=${dataDir}`],
    logFile,
    cwd: home,
    user: 'server',
    env: { HOME: home },
  });
}
