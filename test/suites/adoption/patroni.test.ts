import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { StageBook } from '../../support/adoption/stage-book.ts';
import { listedProblems, slotkeeper, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { membersExcept, untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { startConsumer, startWriter, untilMoreRows } from '../../support/orders.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { fetchPatroni } from '../../support/patroni/fetch.ts';
import {
  forBothManagers,
  killHost,
  managerOf,
  startManager,
  startManagers,
  type Kind,
} from '../../support/patroni/managers.ts';
import { refereeOf } from '../../support/verdict/referee.ts';
import { testWhere } from '../../support/where.ts';

/** What docs/instead-of-patroni.md tells people to do, with a writer and a consumer all the time. */
describe('instead of Patroni, and back', () => {
  const cluster = useCluster(
    forBothManagers({
      // Patroni's fastest: it looks every `loop_wait`.
      ...{ ttl: 30, loop_wait: 1, retry_timeout: 3 },
      synchronous_mode: true,
      // Otherwise Patroni drops the slot if it finds it before its consumer has connected.
      ignore_slots: [{ name: 'orders', type: 'logical' }],
      postgresql: { use_pg_rewind: true, use_slots: true, parameters: { wal_level: 'logical' } },
    }),
  );
  let writer: Writer;
  let book: StageBook;
  const beside = new Map<string, SandboxProcess>();

  const memberOf = (name: string): SandboxMember => cluster().member(name);
  const first = (): SandboxMember => memberOf('alpha');
  const nothingLost = { failures: [] };
  const noRestart = { alpha: 0, beta: 0, gamma: 0 };

  async function patronictl(...words: readonly string[]): Promise<string> {
    const { python, modules } = await fetchPatroni();
    const args = [join(modules, 'bin', 'patronictl'), '-c', first().agent.configFile, ...words];
    return run(python, args, { env: { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1' } });
  }

  const untilReady = (): Promise<unknown> =>
    eventually(async () => (await readyMembers(first(), 'orders')).length === cluster().members.size - 1, {
      what: 'the slot to be ready on both standbys',
      timeoutMs: 120_000,
      intervalMs: 500,
    });

  const untilNoProblem = (): Promise<unknown> =>
    eventually(
      async () => {
        const problems = await listedProblems(first());
        if (problems.length > 0) throw new Error(problems.join('; '));
        return true;
      },
      { what: 'no problem to be listed', timeoutMs: 30_000, intervalMs: 500 },
    );

  /** Host by host, as one types it. */
  async function replaceAll(by: Kind): Promise<void> {
    for (const name of cluster().members.keys()) {
      await beside.get(name)?.stop();
      await startManager(cluster(), name, by);
      await eventually(
        async () => {
          const { ok } = await fetch(`${memberOf(name).agent.restUrl}/health`, { method: 'HEAD' });
          return ok && (await cluster().read()).members.get(name)?.value?.state === 'running';
        },
        { what: `${name} to run under ${by}`, timeoutMs: 60_000, intervalMs: 200 },
      );
    }
  }

  /** Resolves once the synchronous standby leads the others. */
  async function handOver(by: Kind): Promise<void> {
    const leader = await untilWhole(cluster());
    const [candidate = ''] = await untilStandbysAreSynchronous(cluster());
    const words = ['switchover', '--force', '--candidate', candidate];
    // It ends with 0 also where it has failed.
    if (by === 'patroni') expect(await patronictl(...words, '--primary', leader)).toContain('Successfully');
    else await slotkeeper(first(), ...words);
    expect(await untilWhole(cluster())).toBe(candidate);
    await untilMoreRows(writer, 100);
  }

  beforeAll(async () => {
    await startManagers(cluster(), ['patroni', 'patroni', 'patroni']);
    writer = await startWriter(cluster(), 'alpha');
    await first().server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
    const lastBeforeSlot = writer.lastBegun;
    book = new StageBook(cluster(), { writer, consumer: startConsumer(cluster()), lastBeforeSlot });
  }, 240_000);

  test('beside Patroni the slot gets onto every standby, which is restarted once for it', async () => {
    const stage = await book.stage('slotkeeper beside Patroni', async () => {
      for (const name of cluster().members.keys())
        beside.set(name, await startBeside(cluster().sandbox, memberOf(name)));
      const slot = 'failover_slots.slots.orders';
      const settings = [
        'ignore_slots=[{type: logical}]',
        'failover_slots.restart=allow',
        ...[`${slot}.type=logical`, `${slot}.database=postgres`, `${slot}.plugin=pgoutput`],
      ];
      await slotkeeper(first(), 'edit-config', '--force', ...settings.flatMap((setting) => ['--set', setting]));
      await untilReady();
    });
    expect(stage).toMatchObject({ ...nothingLost, restarts: { alpha: 0 } });
    for (const name of ['beta', 'gamma']) {
      const log = await beside.get(name)!.logTail(1_000);
      const count = (pattern: RegExp): number => log.match(pattern)?.length ?? 0;
      // An attempt ends before the stop if the standby has not yet replayed the new slot's position.
      const unstopped = count(/No slot could be copied; orders could not be copied: its position is/g);
      expect(count(/PostgreSQL is restarted, which interrupts/g) - unstopped).toBe(1);
      // If Patroni's loop finds the server stopped, Patroni restarts it too.
      expect([1, 2]).toContain(stage.restarts[name]);
    }
  });

  testWhere(!isCiSelection)('Patroni hands over, and the consumer goes on', async () => {
    const stage = await book.stage('a switchover by Patroni, slotkeeper beside it', async () => {
      await handOver('patroni');
      await untilReady();
    });
    expect(stage).toMatchObject(nothingLost);
  });

  test('in a pause slotkeeper takes Patroni’s place host by host, and no server is restarted', async () => {
    const stage = await book.stage('from Patroni to slotkeeper', async () => {
      await slotkeeper(first(), 'pause', '--wait');
      await replaceAll('slotkeeper');
      await slotkeeper(first(), 'resume', '--wait');
      await untilWhole(cluster());
      await untilReady();
    });
    expect(stage).toMatchObject({ ...nothingLost, restarts: noRestart });
    await untilNoProblem();
  });

  testWhere(!isCiSelection)('slotkeeper hands over, and the consumer goes on', async () => {
    const stage = await book.stage('a switchover by slotkeeper', async () => {
      await handOver('slotkeeper');
      await untilReady();
    });
    expect(stage).toMatchObject(nothingLost);
    await untilNoProblem();
  });

  testWhere(!isCiSelection)('the leader dies under slotkeeper, and the consumer goes on', async () => {
    const stage = await book.stage('a failover by slotkeeper', async () => {
      const leader = await untilWhole(cluster());
      await untilStandbysAreSynchronous(cluster());
      await killHost(cluster().member(leader));
      await untilWhole(cluster(), membersExcept(cluster(), leader));
      await untilMoreRows(writer, 100);
      await managerOf(cluster().member(leader)).start();
      await untilWhole(cluster());
      await untilReady();
    });
    expect(stage).toMatchObject(nothingLost);
  });

  test('in a pause Patroni takes its place again host by host, and no server is restarted', async () => {
    const stage = await book.stage('from slotkeeper back to Patroni', async () => {
      // Patroni looks after what stands below `slots`.
      const settings = [
        ...['ignore_slots=null', 'failover_slots=null'],
        ...['slots.orders.type=logical', 'slots.orders.database=postgres', 'slots.orders.plugin=pgoutput'],
      ];
      await slotkeeper(first(), 'edit-config', '--force', ...settings.flatMap((setting) => ['--set', setting]));
      await slotkeeper(first(), 'pause', '--wait');
      await replaceAll('patroni');
      await untilWhole(cluster());
      await patronictl('resume', '--wait');
      await untilWhole(cluster());
    });
    expect(stage).toMatchObject({ ...nothingLost, restarts: noRestart });
  });

  test('Patroni hands over alone, and the consumer goes on', async () => {
    const stage = await book.stage('a switchover by Patroni', () => handOver('patroni'));
    expect(stage).toMatchObject(nothingLost);
    refereeOf(cluster()).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});
