import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { StageBook } from '../../support/adoption/stage-book.ts';
import { listedProblems, slotkeeper } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { primaryByRest } from '../../support/managed-cluster.ts';
import { editFile } from '../../support/member-file.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { fetchPatroni } from '../../support/patroni/fetch.ts';
import { MixedCluster, type Kind } from '../../support/patroni/mixed.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

/** What docs/instead-of-patroni.md tells people to do, with a writer and a consumer all the time. */
describe('instead of Patroni, and back', () => {
  let mixed: MixedCluster;
  let consumer: Consumer;
  let book: StageBook;
  let failed: string | undefined;
  const beside = new Map<string, SandboxProcess>();

  const memberOf = (name: string): SandboxMember => mixed.cluster.member(name);
  const first = (): SandboxMember => memberOf(mixed.names[0] ?? '');
  const nothingLost = { failures: [] };
  const noRestart = { alpha: 0, beta: 0, gamma: 0 };

  async function patronictl(...words: readonly string[]): Promise<string> {
    const { python, modules } = await fetchPatroni();
    const args = [join(modules, 'bin', 'patronictl'), '-c', first().agent.configFile, ...words];
    return run(python, args, { env: { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1' } });
  }

  const untilReady = (): Promise<unknown> =>
    eventually(async () => (await readyMembers(first(), 'orders')).length === mixed.names.length - 1, {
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

  /** The one line in which the file of both differs; Patroni passes over it. */
  const setHa = (name: string, by: Kind): Promise<void> =>
    editFile(memberOf(name), (file) => {
      if (by === 'slotkeeper') file.ha = 'manage';
      else delete file.ha;
    });

  /** Host by host, as one types it. */
  async function replaceAll(by: Kind): Promise<void> {
    for (const name of mixed.names) {
      await beside.get(name)?.stop();
      await mixed.managerOf(name).stop();
      await setHa(name, by);
      await mixed.start(name, by);
      await eventually(
        async () => {
          const { ok } = await fetch(`${memberOf(name).agent.restUrl}/health`, { method: 'HEAD' });
          return ok && (await mixed.cluster.read()).members.get(name)?.value?.state === 'running';
        },
        { what: `${name} to run under ${by}`, timeoutMs: 60_000, intervalMs: 200 },
      );
    }
  }

  /** Resolves once the synchronous standby leads the others. */
  async function handOver(by: Kind): Promise<void> {
    const leader = await mixed.untilWhole();
    const [candidate = ''] = await mixed.untilSynchronous();
    const words = ['switchover', '--force', '--candidate', candidate];
    // It ends with 0 also where it has failed.
    if (by === 'patroni') expect(await patronictl(...words, '--primary', leader)).toContain('Successfully');
    else await slotkeeper(first(), ...words);
    expect(await mixed.untilWhole()).toBe(candidate);
    await mixed.untilMoreRows(100);
  }

  beforeAll(async () => {
    mixed = await MixedCluster.open({
      // Patroni's fastest: it looks every `loop_wait`.
      ...{ ttl: 30, loop_wait: 1, retry_timeout: 3 },
      synchronous_mode: true,
      postgresql: { use_pg_rewind: true, use_slots: true, parameters: { wal_level: 'logical' } },
    });
    for (const name of mixed.names) await setHa(name, 'patroni');
    await mixed.startAll(['patroni', 'patroni', 'patroni']);
    await mixed.beginTraffic();
    const { server } = memberOf(await mixed.untilWhole());
    await server.query('create publication orders for table orders');
    await server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
    const lastBeforeSlot = Math.max(...mixed.writer.acknowledged.keys());
    consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: () => primaryByRest(mixed.cluster) });
    consumer.start();
    book = new StageBook({
      writer: mixed.writer,
      consumer,
      servers: mixed.names.map((name) => memberOf(name).server),
      rows: async () => mixed.rowsOn(await mixed.untilWhole()),
      lastBeforeSlot,
    });
  }, 240_000);
  beforeEach(({ skip }) => {
    skip(failed !== undefined, `begins where "${failed ?? ''}" should have ended`);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    failed = task.name;
    const logs = [...beside].map(async ([name, agent]) => `--- beside ${name}\n${await agent.logTail(60)}`);
    console.error([...(await Promise.all(logs)), await mixed.describe(80)].join('\n'));
  });
  afterAll(async () => {
    book.close();
    await consumer.stop();
    await mixed.close();
  });

  test('beside Patroni the slot gets onto every standby, which is restarted once for it', async () => {
    const stage = await book.stage('slotkeeper beside Patroni', async () => {
      for (const name of mixed.names) beside.set(name, await startBeside(mixed.sandbox, memberOf(name)));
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
      expect((await beside.get(name)!.logTail(1_000)).match(/PostgreSQL is restarted, which interrupts/g)).toHaveLength(
        1,
      );
      // If Patroni's loop finds the server stopped, Patroni restarts it too.
      expect([1, 2]).toContain(stage.restarts[name]);
    }
  });

  test('Patroni hands over, and the consumer goes on', async () => {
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
      await mixed.untilWhole();
      await untilReady();
    });
    expect(stage).toMatchObject({ ...nothingLost, restarts: noRestart });
    await untilNoProblem();
  });

  test('slotkeeper hands over, and the consumer goes on', async () => {
    const stage = await book.stage('a switchover by slotkeeper', async () => {
      await handOver('slotkeeper');
      await untilReady();
    });
    expect(stage).toMatchObject(nothingLost);
    await untilNoProblem();
  });

  test('the leader dies under slotkeeper, and the consumer goes on', async () => {
    const stage = await book.stage('a failover by slotkeeper', async () => {
      const leader = await mixed.untilWhole();
      await mixed.untilSynchronous();
      await mixed.killHost(leader);
      await mixed.untilWhole(...mixed.names.filter((name) => name !== leader));
      await mixed.untilMoreRows(100);
      await mixed.managerOf(leader).start();
      await mixed.untilWhole();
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
      await mixed.untilWhole();
      await patronictl('resume', '--wait');
      await mixed.untilWhole();
    });
    expect(stage).toMatchObject({ ...nothingLost, restarts: noRestart });
  });

  test('Patroni hands over alone, and the consumer goes on', async () => {
    const stage = await book.stage('a switchover by Patroni', () => handOver('patroni'));
    expect(stage).toMatchObject(nothingLost);
    refereeOf(mixed.cluster).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});
