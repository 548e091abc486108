import { spawn } from 'node:child_process';
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { outlookOf } from '../../src/cluster/outlook.ts';
import { parseLsn } from '../../src/domain/lsn.ts';
import { run } from '../sandbox/run.ts';
import { timeoutMs, untilLeads } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

/** Within this time a commit would be acknowledged that nothing holds back. */
const acknowledgedWithinMs = 2_000;

const [postgres] = await completePostgres();

/** Acknowledged writes survive although somebody else changes what PostgreSQL goes by, or receives its WAL. */
describe('ha: manage, synchronous_mode', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    major: postgres!.major,
    dynamicConfig: { synchronous_mode: true },
  });
  const serverOf = (name: string) => cluster().member(name).server;
  const names = async (name: string): Promise<string> => {
    const [row] = await serverOf(name).query<{ names: string }>(
      `select current_setting('synchronous_standby_names') as names`,
    );
    return row?.names ?? '';
  };

  /** Writes a row; resolves to whether it was acknowledged in time. The write goes on. */
  const isAcknowledged = async (leader: string, id: number): Promise<boolean> => {
    const write = serverOf(leader).query(`insert into kept values (${id})`);
    write.catch(() => undefined);
    return Promise.race([write.then(() => true), delay(acknowledgedWithinMs, false)]);
  };

  test('switched off by ALTER SYSTEM it is put right, and a failover loses nothing that was acknowledged', async () => {
    await cluster().startAgents();
    const leader = await untilWhole(cluster());
    const [standby = ''] = await untilStandbysAreSynchronous(cluster());
    await serverOf(leader).query('create table kept (id int primary key)');
    await serverOf(leader).alterSystem({ synchronous_standby_names: '' });
    await eventually(
      async () => {
        const now = await names(leader);
        if (!now.includes(standby)) throw new Error(`commits wait for '${now}', not for ${standby}`);
        return true;
      },
      { what: 'the setting to be put right', timeoutMs },
    );
    const files = await serverOf(leader).query(
      `select 1 from pg_file_settings where name = 'synchronous_standby_names' and sourcefile ~ 'auto.conf$'`,
    );
    expect(files).toEqual([]);
    await untilStandbysAreSynchronous(cluster());
    expect(await isAcknowledged(leader, 1)).toBe(true);

    const [receiver] = await serverOf(standby).query<{ pid: number }>('select pid from pg_stat_wal_receiver');
    process.kill(receiver!.pid, 'SIGSTOP');
    try {
      expect(await isAcknowledged(leader, 2)).toBe(false);
      await Promise.all([cluster().member(leader).agent.kill(), serverOf(leader).kill()]);
    } finally {
      process.kill(receiver!.pid, 'SIGCONT');
    }
    expect(await untilWhole(cluster(), [standby])).toBe(standby);
    // What was not acknowledged may be there, too: the receiver found it waiting when it went on.
    expect(await serverOf(standby).query('select id from kept where id = 1')).toEqual([{ id: 1 }]);
  });

  test('in strict mode no WAL receiver confirms in the place of a standby', async () => {
    const { configText, leader: key } = await cluster().read();
    const leader = key?.value ?? '';
    await cluster().configure({ ...JSON.parse(configText ?? '{}'), synchronous_mode_strict: true });
    await eventually(async () => (await names(leader)) !== '', { what: 'the setting', timeoutMs });
    const folder = await mkdtemp(join(tmpdir(), 'received-'));
    const url = `${serverOf(leader).connUrl()}?application_name=backup`;
    const backup = spawn(join(serverOf(leader).binDir, 'pg_receivewal'), ['-D', folder, '--synchronous', '-d', url]);
    try {
      await eventually(
        async () => {
          const rows = await serverOf(leader).query(
            `select 1 from pg_stat_replication where application_name = 'backup' and state = 'streaming'`,
          );
          return rows.length > 0;
        },
        { what: 'the backup to stream', timeoutMs },
      );
      expect(await isAcknowledged(leader, 3)).toBe(false);
    } finally {
      backup.kill();
      await rm(folder, { recursive: true, force: true });
    }
  });

  const kill = (name: string) => Promise.all([cluster().member(name).agent.kill(), serverOf(name).kill()]);
  const syncStatus = async (name: string): Promise<number> =>
    (await fetch(`${cluster().member(name).agent.restUrl}/sync`, { method: 'HEAD' })).status;

  /** Commits a row, and waits until the key `sync` lists a position after it for both members. */
  async function commit(leader: string, id: number): Promise<void> {
    await serverOf(leader).query(`insert into kept values (${id})`);
    const [row] = await serverOf(leader).query<{ lsn: string }>('select pg_current_wal_flush_lsn()::text as lsn');
    await eventually(
      async () => {
        const listed = [...((await cluster().read()).sync?.value?.data?.values() ?? [])];
        if (listed.filter(({ position }) => position >= parseLsn(row!.lsn)!).length === 2) return true;
        // A position at the edge of a page is not listed.
        await serverOf(leader).query(`select pg_logical_emit_message(true, 'test', '')`);
        return false;
      },
      { what: 'the key sync to list the commit', timeoutMs, intervalMs: 500 },
    );
  }

  /** Waits until the member's final bid declines the election for this reason, and `status` agrees. */
  async function untilRefused(name: string, code: string): Promise<void> {
    await eventually(
      async () => {
        const keys = await cluster().read();
        const bid = keys.members.get(name)?.value?.extras?.bid;
        if (bid?.unfitCode !== code || bid.isProvisional) throw new Error(`its bid says: ${bid?.unfit ?? 'nothing'}`);
        return outlookOf(keys).successor === null;
      },
      { what: `${name} to be refused`, timeoutMs: 2 * timeoutMs },
    );
    expect(await serverOf(name).isInRecovery()).toBe(true);
  }

  // In CI, sim/lead/replaced has these cases.
  if (isCiSelection) return;

  test('a standby that was set back to a snapshot does not lead before it is listed again', async () => {
    const leader = (await cluster().read()).leader?.value ?? '';
    const standby = [...cluster().members.keys()].find((name) => name !== leader)!;
    const { dataDir } = serverOf(standby);
    await cluster().member(standby).agent.start();
    await untilWhole(cluster());
    await commit(leader, 4);
    await kill(standby);
    await run('cp', ['-a', dataDir, `${dataDir}.snapshot`]);
    await cluster().member(standby).agent.start();
    await commit(leader, 5);

    await kill(standby);
    await kill(leader);
    // The control file is overwritten in place, so that it stays the same file, as in a snapshot of the file system.
    for (const name of await readdir(dataDir))
      if (name !== 'global') await rm(join(dataDir, name), { recursive: true });
    await run('cp', ['-a', `${dataDir}.snapshot/.`, dataDir]);
    await cluster().member(standby).agent.start();
    await untilRefused(standby, 'data_older');
    await expect.poll(() => syncStatus(standby), { timeout: timeoutMs }).toBe(503);

    await cluster().member(leader).agent.start();
    expect(await untilWhole(cluster())).toBe(leader);
    await commit(leader, 6);
    await expect.poll(() => syncStatus(standby), { timeout: timeoutMs }).toBe(200);

    // A crash of both costs the standby nothing.
    await kill(standby);
    await kill(leader);
    await cluster().member(standby).agent.start();
    await untilWhole(cluster(), [standby]);
    expect(await serverOf(standby).query('select id from kept where id >= 4')).toHaveLength(3);
  });

  test('a former leader that comes back with a copy of its data leads only when an operator says so', async () => {
    const leader = (await cluster().read()).leader?.value ?? '';
    const { dataDir } = serverOf(leader);
    await kill(leader);
    await rename(dataDir, `${dataDir}.original`);
    await run('cp', ['-a', `${dataDir}.original`, dataDir]);
    await cluster().member(leader).agent.start();
    await untilRefused(leader, 'data_replaced');

    await slotkeeper(cluster().member(leader), 'failover', '--candidate', leader, '--force');
    await untilWhole(cluster(), [leader]);
    await eventually(
      async () => {
        const { sync, members } = await cluster().read();
        const id = members.get(leader)?.value?.extras?.dataId;
        return id !== undefined && sync?.value?.data?.get(leader)?.id === id;
      },
      { what: 'the key sync to list the copy', timeoutMs },
    );
  });
});

describe('ha: manage, synchronous_mode_strict', { timeout: 2 * timeoutMs }, () => {
  const dynamicConfig = { synchronous_mode: true, synchronous_mode_strict: true };
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major: postgres!.major, dynamicConfig });

  test('a standby that accepts no connections until a commit ends is listed, so that the commit can end', async () => {
    await cluster().startAgents('alpha');
    await untilLeads(cluster(), 'alpha');
    const { server } = cluster().member('alpha');
    const waitsFor = `select from pg_settings where name = 'synchronous_standby_names' and setting <> ''`;
    await eventually(async () => (await server.query(waitsFor)).length === 1, { what: 'strict mode', timeoutMs });
    // With more than 64 subtransactions, a standby cannot tell which ones are running.
    const commit = server.query(
      `begin; create table t (); ${'savepoint s; insert into t default values;'.repeat(70)} commit`,
    );
    const waiting = `select from pg_stat_activity where wait_event = 'SyncRep' and query ~ 'savepoint'`;
    await expect.poll(() => server.query(waiting), { timeout: timeoutMs }).toHaveLength(1);
    await cluster().startAgents('beta');
    await commit;
    const listedId = async () => (await cluster().read()).sync?.value?.data?.get('beta')?.id;
    await expect.poll(listedId, { timeout: timeoutMs }).toEqual(expect.any(String));
  });
});
