import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { parseDocument } from 'yaml';
import { leaderName } from '../../src/domain/cluster.ts';
import { nativeSince } from '../../src/slots/view/method.ts';
import { Consumer } from '../demo/consumer.ts';
import { longestGapMs, Writer } from '../demo/writer.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { freePort } from '../sandbox/ports.ts';
import { run } from '../sandbox/run.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole as untilClusterIsWhole, untilStandbysAreSynchronous } from '../support/managed-cluster.ts';
import { rowsThrough } from '../support/rows-through.ts';
import { refereeOf } from '../support/verdict/referee.ts';
import { testWhere } from '../support/where.ts';

interface Variant {
  readonly title: string;
  readonly major: number;
  readonly failoverSlots: Readonly<Record<string, unknown>>;
}

/** On each major with what it does by default, and where PostgreSQL synchronises slots itself also with that. */
async function variants(): Promise<readonly Variant[]> {
  return (await completePostgres()).slice(0, isCiSelection ? 1 : undefined).flatMap(({ major, version }) => {
    const usual = { title: `ha: manage, from empty folders, PostgreSQL ${version}`, major, failoverSlots: {} };
    const native = { ...usual, title: `${usual.title}, native slots`, failoverSlots: { method: 'native' } };
    return major < nativeSince || isCiSelection ? [usual] : [usual, native];
  });
}

/** Only a complete installation of PostgreSQL can be copied and rewound: `pg_basebackup`, `pg_rewind`. */
describe.each(await variants())('$title', { timeout: 4 * timeoutMs }, ({ major, failoverSlots }) => {
  const cluster = useCluster({
    members: twoStandbys,
    ha: 'manage',
    verdict: { gapsIn: [], required: ['oneWritable', 'rowsKept', 'missesRecorded', 'writeBudget'] },
    major,
    dynamicConfig: {
      synchronous_mode: true,
      failover_slots: failoverSlots,
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const serverOf = (name: string) => cluster().member(name).server;
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
  const rows = rowsThrough(writer, consumer);
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  const untilWhole = (...among: readonly string[]): Promise<string> => untilClusterIsWhole(cluster(), among);

  /** Resolves to the leader, once somebody else may take over: in synchronous mode only who is named in `/sync`. */
  async function untilReplaceable(): Promise<string> {
    const leader = await untilWhole();
    await untilStandbysAreSynchronous(cluster());
    return leader;
  }

  async function untilSlotReady(...names: readonly string[]): Promise<void> {
    await eventually(
      async () => {
        const keys = await cluster().read();
        for (const name of names) {
          const verdict = keys.members.get(name)?.value?.slots.get('orders')?.verdict;
          if (verdict?.kind !== 'ready') throw new Error(`${name}: ${JSON.stringify(verdict ?? null)}`);
        }
        return true;
      },
      { what: `the slot to be ready on ${names.join(', ')}`, timeoutMs },
    );
  }

  async function writable(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const [name, { server }] of cluster().members) {
      const isPrimary = await server.isInRecovery().then(
        (standby) => !standby,
        () => false,
      );
      if (isPrimary) found.push(name);
    }
    return found;
  }

  async function startedAt(name: string): Promise<number> {
    const [row] = await serverOf(name).query<{ at: string }>(
      'select extract(epoch from pg_postmaster_start_time())::text as at',
    );
    return Number(row?.at);
  }

  /** The next leader's lease must outlast the restart of its agent on a loaded host. The present one keeps its session. */
  async function lengthenNextLease(): Promise<void> {
    const leader = await untilWhole();
    const before = await cluster().read();
    await cluster().configure({ ...JSON.parse(before.configText ?? '{}'), ttl: 120 });
    const standbys = [...before.members].filter(([name]) => name !== leader);
    await eventually(
      async () => {
        const { members } = await cluster().read();
        return standbys.every(([name, { session }]) => (members.get(name)?.session ?? session) !== session);
      },
      { what: 'the standbys to have new sessions', timeoutMs },
    );
  }

  test('the agents make a cluster: one bootstraps, the others copy it and stream', async () => {
    await cluster().startAgents();
    const leader = await untilWhole();
    expect(await writable()).toEqual([leader]);
    await serverOf(leader).query(
      'create table orders (id bigint primary key, at timestamptz default clock_timestamp())',
    );
    await serverOf(leader).query('create publication orders for table orders');
    writer.start();
    consumer.start();
    await rows.untilMore(100);
    const others = [...cluster().members.keys()].filter((name) => name !== leader);
    await untilSlotReady(...others);
  });

  test('agent and server of the leader are killed: another one leads in seconds, with the slot', async () => {
    const old = await untilReplaceable();
    const others = [...cluster().members.keys()].filter((name) => name !== old);
    const killedAt = performance.now();
    await refereeOf(cluster()).killPrimary(old);
    const leader = await untilWhole(...others);
    console.info(`a new leader with its standby after ${Math.round(performance.now() - killedAt)} ms`);
    expect(await writable()).toEqual([leader]);
    await rows.untilMore(100);
    await rows.untilAllArrived();
    const startedAt = performance.now();
    await cluster().member(old).agent.start();
    expect(await untilWhole()).toBe(leader);
    const streamsAfterMs = Math.round(performance.now() - startedAt);
    await untilSlotReady(old);
    const readyAfterMs = Math.round(performance.now() - startedAt);
    console.info(`the old primary streams again after ${streamsAfterMs} ms, with its slot after ${readyAfterMs} ms`);
  });

  test('the server of the leader is killed: somebody leads again, and nothing is lost', async () => {
    const old = await untilWhole();
    await serverOf(old).kill();
    await untilWhole();
    await rows.untilMore(100);
    await rows.untilAllArrived();
    expect(await writable()).toHaveLength(1);
  });

  test('the agent of the leader hangs: its server stops by the end of its lease, and another leads', async () => {
    const old = await untilReplaceable();
    const others = [...cluster().members.keys()].filter((name) => name !== old);
    cluster().member(old).agent.process().freeze();
    try {
      const leader = await untilWhole(...others);
      expect(await writable()).toEqual([leader]);
    } finally {
      cluster().member(old).agent.process().thaw();
    }
    await untilWhole();
    await rows.untilMore(100);
    await rows.untilAllArrived();
  });

  test('switchover: another one leads after a small gap, nothing is lost, and the old primary follows as it is', async () => {
    await lengthenNextLease();
    const old = await untilReplaceable();
    await untilSlotReady(...[...cluster().members.keys()].filter((name) => name !== old));
    const logged = (await cluster().member(old).agent.log()).length;
    const beganAt = performance.now();
    await slotkeeper(cluster().member(old), 'switchover', '--force');
    const leader = await untilWhole();
    expect(leader).not.toBe(old);
    await rows.untilMore(100);
    const gapMs = longestGapMs(writer.acknowledged, beganAt);
    console.info(`no row was written for ${Math.round(gapMs)} ms`);
    refereeOf(cluster()).expect({ withoutWritesMs: 5_000 });
    await rows.untilAllArrived();
    expect(await writable()).toEqual([leader]);
    const said = (await cluster().member(old).agent.log()).slice(logged);
    expect(said).not.toMatch(/ WARNING: | ERROR: |Rewinding|Copying the data|Clearing/);
    const history = await slotkeeper(cluster().member(old), 'history');
    expect(history).toMatch(
      `${leader} took over from ${old}. Cause: operator (switchover). Time without a primary: about`,
    );
  });

  test('restart: the leader leads on in its term, a standby follows on', async () => {
    const leader = await untilWhole();
    const standby = [...cluster().members.keys()].find((name) => name !== leader)!;
    const term = (await cluster().read()).leader?.modifyIndex;
    for (const name of [standby, leader]) {
      const before = await startedAt(name);
      const said = await slotkeeper(cluster().member(name), 'restart', name, '--force');
      expect(said).toContain(`Success: restart on member ${name}`);
      expect(await startedAt(name)).toBeGreaterThan(before);
    }
    expect(await untilWhole()).toBe(leader);
    expect((await cluster().read()).leader?.modifyIndex).toBe(term);
    await rows.untilMore(100);
    await rows.untilAllArrived();
  });

  test('--replace: an agent that could not take over leaves the running one alone', async () => {
    const leader = await untilWhole();
    const { agent, server } = cluster().member(leader);
    const other = [...cluster().members.keys()].find((name) => name !== leader)!;
    const changed = `${agent.configFile}.changed`;
    const runWith = async (setting: string, value: unknown, ...flags: readonly string[]): Promise<string> => {
      const document = parseDocument(await readFile(agent.configFile, 'utf8'));
      document.setIn(setting.split('.'), value);
      await writeFile(changed, document.toString());
      return run(process.execPath, [slotkeeperScript(), 'agent', changed, ...flags]);
    };
    const check = ['--replace', '--validate-config'];
    const taken = `127.0.0.1:${server.port}`;
    const refusals: readonly (readonly [string, unknown, string])[] = [
      ['consul.token_file', `${changed}.token`, 'consul.token_file cannot be read'],
      ['consul.host', `127.0.0.1:${await freePort()}`, 'ECONNREFUSED'],
      ['postgresql.data_dir', `${server.dataDir}x`, 'no running agent manages'],
      ['postgresql.authentication.superuser.username', 'nobody', '"nobody"'],
      ['ha', 'observe', 'the running agent has ha: manage'],
      ['name', other, `the agent of ${leader}`],
      ['scope', 'another', 'no running agent of this server holds'],
      ['restapi', { listen: taken, connect_address: taken }, 'restapi.listen cannot be used'],
      ['watchdog', { mode: 'required', device: `${changed}.watchdog` }, '.watchdog'],
    ];
    for (const [setting, value, why] of refusals) await expect(runWith(setting, value, ...check)).rejects.toThrow(why);
    await expect(runWith('scope', 'another', '--replace')).rejects.toThrow('exit code 3');
    expect(await runWith('consul.token_file', `${changed}.token`, '--validate-config')).toContain('is valid');
    expect(await runWith('tags.nosync', true, ...check)).toContain('is valid');
    expect((await fetch(`${agent.restUrl}/primary`)).ok).toBe(true);
  });

  test('--replace: the running agent of the leader leaves for one that has loaded', async () => {
    const leader = await untilWhole();
    const before = await startedAt(leader);
    const { agent } = cluster().member(leader);
    const former = agent.process();
    // In the checkout, so that the server's user gets the same access as to the program itself.
    const program = join(import.meta.dirname, `../../node_modules/.replace-${process.pid}.mjs`);
    onTestFinished(() => rm(program));
    await writeFile(program, `process.argv.push('--replace'); await import(${JSON.stringify(slotkeeperScript())});`);
    await agent.start(program);
    expect(await former.exited).toEqual({ code: 0, signal: null });
    await eventually(async () => (await fetch(`${agent.restUrl}/primary`)).ok, { what: 'the new agent', timeoutMs });
    expect(await untilWhole()).toBe(leader);
    expect(await startedAt(leader)).toBe(before);
  });

  testWhere(!isCiSelection)('upgrade: each agent makes way for the next one, and no server is restarted', async () => {
    const leader = await untilWhole();
    const standbys = [...cluster().members.keys()].filter((name) => name !== leader);
    const fromMs = performance.now();
    for (const name of [...standbys, leader]) {
      const before = await startedAt(name);
      const { agent } = cluster().member(name);
      agent.process().signal('SIGUSR2');
      expect(await agent.process().exited).toEqual({ code: 0, signal: null });
      await agent.start();
      expect(await untilWhole()).toBe(leader);
      expect(await startedAt(name)).toBe(before);
      await rows.untilMore(100);
    }
    console.info(
      `no row for ${Math.round(longestGapMs(writer.acknowledged, fromMs))} ms while the agents were replaced`,
    );
    await rows.untilAllArrived();
  });

  test('pause: nobody takes over while it lasts, and the server comes back when it ends', async () => {
    const leader = await untilWhole();
    await slotkeeper(cluster().member(leader), 'pause', '--wait');
    await serverOf(leader).kill();
    await eventually(async () => (await cluster().read()).members.get(leader)?.value?.state !== 'running', {
      what: `${leader} to say that its server is down`,
      timeoutMs,
    });
    expect(await writable()).toEqual([]);
    expect(leaderName(await cluster().read())).toBe(leader);
    await slotkeeper(cluster().member(leader), 'resume', '--wait');
    await untilWhole();
    await rows.untilMore(100);
    await rows.untilAllArrived();
    expect(await writable()).toHaveLength(1);
  });
});
