import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { connect } from '../../../src/postgres/connection/client.ts';
import type { ServerMonitor } from '../../../src/postgres/monitor-port.ts';
import { sampleActivity } from '../../../src/postgres/monitor/activity.ts';
import { createMonitor } from '../../../src/postgres/monitor/monitor.ts';
import { findServer } from '../../../src/postgres/files/server-processes.ts';
import type { Address, Credentials } from '../../../src/postgres/settings.ts';
import { serverError } from '../../../src/postgres/connection/trouble.ts';
import { childrenOf, commandLineOf } from '../../../src/process/process-table.ts';
import { signal } from '../../../src/process/signals.ts';
import { startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, role } from './managed-members.ts';
import { never } from './servers.ts';

const limits = { connectTimeoutMs: 10_000, statementTimeoutMs: 10_000 };
const question = { testsStorage: true, isSilent: true };
const serving = { processes: 'server', accepts: true, identity: { role: 'primary', timeline: 1 } };

const tested = oneInCi('last', await completePostgres());

describe.each(tested)('a server observed without a login, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let member: ManagedMember;
  const newMonitor = (): ServerMonitor => createMonitor(member.dataDir, member.settings);

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    member = await managedMember(sandbox, postgres, 'primary');
    await member.server.bootstrap(member.plan(undefined, { logging_collector: 'on' }), allowed, never);
    await member.query(`create role expired login password 'x' valid until '2000-01-01'`);
    await member.query(`create role limited login password 'x' connection limit 0`);
  });
  afterAll(() => sandbox.close());

  const afterFailedLogin = async (
    as: Partial<Credentials>,
    at: Partial<Address> = {},
  ): ReturnType<ServerMonitor['probe']> => {
    const address = { ...member.settings.address, ...at };
    const credentials = { ...member.settings.credentials, ...as };
    const failure = await connect(address, credentials, limits, never).then(
      (connection) => connection.close().then(() => expect.fail('the login succeeded')),
      (error: unknown) => serverError('log in', error),
    );
    return createMonitor(member.dataDir, { address, credentials }).probe(failure);
  };

  test.each<[string, Partial<Credentials>]>([
    ['a wrong password', { password: 'wrong' }],
    ['no password', { password: null }],
    ['an expired role', role('expired', 'x')],
    ['too many connections', role('limited', 'x')],
    ['a missing certificate', { ssl: { mode: 'verify-ca', rootCert: '/nonexistent', cert: null, key: null } }],
  ])('it is serving despite %s', async (_name, credentials) => {
    expect((await afterFailedLogin(credentials)).probe).toMatchObject(serving);
  });

  test('it is serving although its socket file was deleted', async () => {
    await rm(join(member.home, `.s.PGSQL.${member.port}`));
    expect(await afterFailedLogin({}, { host: member.home })).toMatchObject({ trouble: 'other', probe: serving });
  });

  test('logging failed connections is not progress', async () => {
    const { postmaster } = await findServer(member.dataDir);
    const loggers = childrenOf(postmaster!).filter(({ pid }) => commandLineOf(pid).endsWith('logger'));
    const sample = sampleActivity(postmaster!);
    expect(sample.size).toBeGreaterThan(0);
    expect(loggers.map(({ pid }) => sample.has(pid))).toEqual([false]);
  });

  test('a missing pg_wal is a fault of the storage', async () => {
    const wal = join(member.dataDir, 'pg_wal');
    expect((await newMonitor().vitals(question)).fault).toBeNull();
    await rename(wal, `${wal}.gone`);
    const { fault } = await newMonitor().vitals(question);
    await rename(`${wal}.gone`, wal);
    expect(fault?.kind).toBe('storage_failed');
  });

  test('a killed server is not taken for one that shuts down', async () => {
    const killed = await startPrimary(sandbox, { name: 'killed', postgres });
    await killed.kill();
    const address = { ...member.settings.address, host: killed.host, port: killed.port };
    const monitor = createMonitor(killed.dataDir, { ...member.settings, address });
    expect((await monitor.probe({ trouble: 'stopping', sqlstate: '57P01' })).trouble).toBe('not_running');
  });

  test('a promoted server has its new timeline before its first checkpoint', async () => {
    const upstream = await startPrimary(sandbox, { name: 'former', postgres });
    const promoted = await startStandby(sandbox, { name: 'promoted', postgres, upstream });
    const checkpointer = `select pid from pg_stat_activity where backend_type = 'checkpointer'`;
    const { pid } = (await promoted.query<{ pid: number }>(checkpointer))[0]!;
    process.kill(pid, 'SIGSTOP');
    try {
      await promoted.promote();
      expect(await promoted.query('select timeline_id from pg_control_checkpoint()')).toEqual([{ timeline_id: 1 }]);
      const address = { ...member.settings.address, host: promoted.host, port: promoted.port };
      const monitor = createMonitor(promoted.dataDir, { ...member.settings, address });
      const { probe } = await monitor.probe({ trouble: 'refused', sqlstate: '28000' });
      expect(probe.identity).toMatchObject({ role: 'primary', timeline: 2 });
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  });

  test('a smart shutdown is noticed, and a stop works while the thread pool is blocked', async () => {
    const session = await connect(member.settings.address, member.settings.credentials, limits, never);
    const monitor = newMonitor();
    signal((await findServer(member.dataDir)).postmaster!, 'SIGTERM');
    await eventually(async () => (await monitor.vitals(question)).fault?.kind === 'closed', { what: 'the shutdown' });

    // Opening a FIFO blocks a thread as a hung disk does.
    const fifo = join(member.home, 'fifo');
    execFileSync('mkfifo', [fifo]);
    const blocked = Array.from({ length: 64 }, () => open(fifo, 'r').then((file) => file.close()));
    try {
      await member.server.stop('immediate', never);
      expect((await monitor.probe({ trouble: 'timeout', sqlstate: null })).probe.processes).toBe('none');
    } finally {
      const writer = openSync(fifo, 'r+');
      await Promise.all(blocked);
      closeSync(writer);
      await session.close();
    }
  });
});
