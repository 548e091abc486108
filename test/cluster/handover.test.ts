import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { leaderName } from '../../src/domain/cluster.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';
import { doctorFindings, waiting, whileArchiving } from '../support/next-primary.ts';
import { testWhere } from '../support/where.ts';

describe.each((await completePostgres()).slice(isCiSelection ? -1 : 0))(
  'a planned handover, PostgreSQL $version',
  ({ major }) => {
    const cluster = useCluster({
      ha: 'manage',
      major,
      members: twoStandbys,
      agentConfig: { watchdog: { mode: 'off' } },
      settings: {
        archive_mode: 'on',
        max_standby_streaming_delay: -1,
        max_standby_archive_delay: -1,
        archive_command: 'while test -e ../archive-hangs; do sleep 1; done; cp %p ../%f',
      },
    });
    let leader: SandboxMember;
    let candidate: SandboxMember;
    let third: SandboxMember;

    const flag = ({ server }: SandboxMember, name: string): string => join(server.home, name);
    const startOf = ({ server }: SandboxMember): Promise<unknown> => server.query('select pg_postmaster_start_time()');
    const request = (from: string | null = leader.name): Promise<unknown> => {
      const value = JSON.stringify({ leader: from, member: candidate.name });
      return cluster().client.transact(
        [{ verb: 'set', key: cluster().keys.failover, value }],
        AbortSignal.timeout(timeoutMs),
      );
    };
    const untilRequestIsGone = (): Promise<unknown> =>
      eventually(async () => (await cluster().read()).failover === null, { what: 'the end of the request', timeoutMs });

    /** Writes to the leader during `work`, and resolves to the longest time between two commits. */
    async function outageMs(work: () => Promise<unknown>): Promise<number> {
      let [lastMs, longestMs, isDone] = [performance.now(), 0, false];
      const write = async (): Promise<boolean> => {
        const isLast = isDone;
        await cluster()
          .member(leaderName(await cluster().read()) ?? '')
          .server.query('insert into beats default values');
        longestMs = Math.max(longestMs, performance.now() - lastMs);
        lastMs = performance.now();
        return isLast;
      };
      const writing = eventually(write, { what: 'a commit', timeoutMs: 2 * timeoutMs, intervalMs: 100 });
      await Promise.all([writing, work().finally(() => (isDone = true))]);
      console.info(`${expect.getState().currentTestName ?? ''}: ${Math.round(longestMs)} ms without writes`);
      return longestMs;
    }
    const switchOver = (): Promise<number> => outageMs(() => request().then(untilRequestIsGone));

    /** To the other members this looks like a dead host: its session and its connections stay open. */
    async function whileFrozen<T>({ agent, server }: SandboxMember, work: () => Promise<T>): Promise<T> {
      agent.process().freeze();
      await server.freeze();
      try {
        return await work();
      } finally {
        await server.thaw();
        agent.process().thaw();
      }
    }

    beforeAll(async () => {
      for (const member of cluster().members.values())
        await editFile(member, ({ postgresql }) => {
          postgresql['pre_promote'] = `test ! -e ${flag(member, 'no-promotion')}`;
        });
      await cluster().startAgents();
      await cluster()
        .member(await untilWhole(cluster()))
        .server.query('create table beats()');
    });

    beforeEach(async () => {
      leader = cluster().member(await untilWhole(cluster()));
      [candidate, third] = [...cluster().members.values()].filter((one) => one !== leader) as [
        SandboxMember,
        SandboxMember,
      ];
      await eventually(
        async () => {
          const { members } = await cluster().read();
          return [candidate, third].every(({ name }) => members.get(name)?.value?.extras?.candidacy?.unfit === null);
        },
        { what: 'both standbys to be eligible', timeoutMs },
      );
    });

    test('is not needed after a crash, and the standbys reconnect without waiting for their retry interval', async () => {
      const alter = async (change: string): Promise<void> => {
        for (const { server } of [candidate, third]) {
          await server.query(`alter system ${change}`);
          await server.query('select pg_reload_conf()');
        }
      };
      await alter(`set wal_retrieve_retry_interval = '1h'`);
      await leader.server.kill();
      await eventually(
        async () => (await leader.server.query(`select from pg_stat_replication where state = 'streaming'`)).length > 1,
        { what: 'both standbys to stream again', timeoutMs },
      );
      await alter('reset wal_retrieve_retry_interval');
      expect(await untilWhole(cluster())).toBe(leader.name);
    });

    testWhere(!isCiSelection)(
      "has a warning of doctor while an archiver's slot is undeclared, or a standby rejects the others",
      async () => {
        const found = async (): Promise<readonly string[]> =>
          (await doctorFindings(third.agent.configFile, 'next primary')).map((finding) => finding.found);
        await whileArchiving(leader, () => expect.poll(found, waiting).toEqual([expect.stringMatching(/: archiver$/)]));
        const hba = join(candidate.server.dataDir, 'pg_hba.conf');
        const rules = await readFile(hba, 'utf8');
        const load = async (text: string): Promise<void> => {
          await writeFile(hba, text);
          await candidate.server.query('select pg_reload_conf()');
        };
        onTestFinished(() => load(rules));
        await load(`host replication all all reject\n${rules}`);
        await expect.poll(found, waiting).toEqual([expect.stringContaining(`could not stream from ${candidate.name}`)]);
      },
    );

    testWhere(!isCiSelection)('does not stop the primary for a dead candidate', async () => {
      const started = await startOf(leader);
      await whileFrozen(candidate, switchOver);
      expect(await startOf(leader)).toEqual(started);
    });

    test('waits for a candidate whose replay is blocked by a query, which a failover ends', async () => {
      const started = await startOf(leader);
      await leader.server.query('create table sales()');
      await eventually(() => candidate.server.query('table sales'), { what: 'the table', timeoutMs });
      const report = candidate.server.query('select pg_sleep(600), count(*) from sales').catch(String);
      await eventually(
        async () =>
          (await candidate.server.query(`select from pg_stat_activity where wait_event = 'PgSleep'`)).length > 0,
        { what: 'the report', timeoutMs },
      );
      await leader.server.query('alter table sales add note text');
      await request();
      await eventually(
        async () =>
          (await cluster().read()).members.get(leader.name)?.value?.extras?.handoverWaits?.includes('replay is behind'),
        { what: 'the leader to report the replay', timeoutMs },
      );
      expect(await startOf(leader)).toEqual(started);
      await request(null);
      expect(await report).toContain('terminat');
      await untilRequestIsGone();
      expect(await untilWhole(cluster())).toBe(candidate.name);
    });

    test('does not wait for a dead third member', async () => {
      expect(await whileFrozen(third, switchOver)).toBeLessThan(10_000);
      expect(await untilWhole(cluster())).toBe(candidate.name);
    });

    testWhere(!isCiSelection)(
      'does not wait for a hanging archive_command, and the WAL is archived later',
      async () => {
        await writeFile(flag(leader, 'archive-hangs'), '');
        const owed: string[] = [];
        while (owed.length < 2) {
          await leader.server.query('insert into beats default values');
          const rows = await leader.server.query<{ name: string }>('select pg_walfile_name(pg_switch_wal()) as name');
          owed.push(...rows.map(({ name }) => name));
        }
        expect(await switchOver()).toBeLessThan(20_000);
        expect(await untilWhole(cluster())).toBe(candidate.name);
        await rm(flag(leader, 'archive-hangs'));
        await expect
          .poll(() => readdir(leader.server.home), { timeout: timeoutMs })
          .toEqual(expect.arrayContaining(owed));
      },
    );

    test('by an agent that stops right after a restart waits for a standby to reconnect, but not for the archive', async () => {
      const restarted = await fetch(`${leader.agent.restUrl}/restart`, { method: 'POST', body: '{}' });
      expect(restarted.status).toBe(200);
      await leader.server.query('create table after_restart as select 1 as id');
      await writeFile(flag(leader, 'archive-hangs'), '');
      expect(await outageMs(() => leader.agent.process().stop(timeoutMs))).toBeLessThan(20_000);
      await rm(flag(leader, 'archive-hangs'));
      const next = cluster().member(await untilWhole(cluster(), [candidate.name, third.name]));
      expect(await next.server.query('table after_restart')).toEqual([{ id: 1 }]);
      await leader.agent.start();
    });

    testWhere(!isCiSelection)(
      'is refused if the candidate lacks its required watchdog, and flush ends the request',
      async () => {
        const restartWith = async (mode: string): Promise<void> => {
          await candidate.agent.stop();
          await editFile(candidate, (file) =>
            Object.assign(file, { watchdog: { mode, device: flag(candidate, 'missing') } }),
          );
          await candidate.agent.start();
          await untilWhole(cluster());
        };
        const started = await startOf(leader);
        await restartWith('required');
        await request();
        await eventually(
          async () =>
            (await cluster().read()).members.get(leader.name)?.value?.extras?.handoverWaits?.includes('watchdog'),
          { what: 'the leader to report the watchdog', timeoutMs },
        );
        expect(await slotkeeper(leader, 'flush', 'switchover', '--force')).toContain('Success');
        await expect(slotkeeper(leader, 'switchover', '--force', '--candidate', candidate.name)).rejects.toThrow(
          'watchdog',
        );
        expect((await cluster().read()).failover).toBeNull();
        expect(await startOf(leader)).toEqual(started);
        await restartWith('off');
      },
    );

    testWhere(!isCiSelection)('is attempted once if pre_promote fails on the synchronous standby', async () => {
      await slotkeeper(leader, 'edit-config', '--force', '--set', 'synchronous_mode=true');
      const [synchronous = ''] = await untilStandbysAreSynchronous(cluster());
      const other = synchronous === third.name ? candidate : third;
      await expect(slotkeeper(leader, 'switchover', '--force', '--candidate', other.name)).rejects.toThrow(
        `only a synchronous standby can take over: ${synchronous}`,
      );
      candidate = cluster().member(synchronous);
      await writeFile(flag(candidate, 'no-promotion'), '');
      const before = (await cluster().read()).terms?.value?.length;
      await switchOver();
      expect(await untilWhole(cluster())).toBe(leader.name);
      const since = (await cluster().read()).terms?.value?.slice(before);
      expect(since?.map((term) => term.leader)).toEqual([candidate.name, leader.name]);
    });
  },
);
