import { readFile } from 'node:fs/promises';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../src/base/errors.ts';
import { type SandboxMember, startCluster } from '../sandbox/cluster.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { childrenOf } from '../sandbox/system.ts';
import { eventually } from '../support/eventually.ts';
import { slotNames } from '../support/many-slots.ts';
import { patroniOf, writeCommonFile } from '../support/patroni/agent.ts';
import { fetchPatroni } from '../support/patroni/fetch.ts';
import { type Move, moveSlots, watchCopies } from './moving-slots.ts';
import { cpuSecondsWithEnded, usageOf } from './process-usage.ts';
import { failOverWithSlots } from './scale-failover.ts';
import { stallProbe } from './stall-probe.ts';
import { describeSeries, round } from './statistics.ts';

export interface ScaleBench {
  readonly major: number;
  readonly slots: number;
  /** The agent's `bin.js`; null = Patroni. */
  readonly program: string | null;
  /** The length of the measurement. The warm-up before it and the search for stalls after it each take at least half as long. */
  readonly seconds: number;
  readonly endsWithFailover: boolean;
}

/** CPU time is in seconds per minute. All but `leaderCpu` concern the standby. */
export interface ScaleCost {
  /** From the declaration until the standby has every slot. */
  readonly setupSeconds: number;
  readonly failoverSeconds: number | null;
  readonly lagMedianMs: number;
  readonly agentCpu: number;
  /** All processes of the server, those that have ended included. */
  readonly serverCpu: number;
  readonly leaderCpu: number;
  readonly stallMs: number | null;
  readonly rssMiB: number;
  readonly load: number;
}

export type ScaleResult = ScaleCost | { readonly failure: string };

const mostDatabases = 20;
const timeoutMs = 240_000;

/** A managed primary and one standby, with declared slots that all move every two seconds. */
export async function measureScale(
  sandbox: Sandbox,
  { major, slots, program, seconds, endsWithFailover }: ScaleBench,
): Promise<ScaleResult> {
  const config = { postgresql: { parameters: { max_replication_slots: slots + 20, wal_level: 'logical' } } };
  const cluster = await startCluster(sandbox, {
    ...{ scope: 'scale', ha: 'manage', major, dynamicConfig: config },
    agentUser: program === null ? 'server' : 'self',
    members: ['node1', 'node2'].map((name) => ({ name, upstream: null })),
  });
  const [primary, standby] = [cluster.member('node1'), cluster.member('node2')];
  const probe =
    program === null ? null : await stallProbe(await sandbox.makeFolder('probe', 'self'), program, seconds * 500);
  const start = async (member: SandboxMember): Promise<number> => {
    await writeCommonFile(member);
    const patroni = probe === null ? patroniOf(sandbox, await fetchPatroni(), member) : null;
    await (patroni?.start() ?? member.agent.start(probe?.program));
    const url = `${member.agent.restUrl}/${member === primary ? 'primary' : 'replica'}`;
    await eventually(
      () =>
        fetch(url).then(
          ({ ok }) => ok,
          () => false,
        ),
      { what: `${member.name} to run`, timeoutMs },
    );
    return patroni?.pid() ?? member.agent.process().pid;
  };
  const leaderPid = await start(primary);
  const databases = Array.from({ length: Math.min(slots, mostDatabases) }, (_, index) => `db${index}`);
  await primary.server.query(
    'CREATE TABLE events (id int); CREATE PUBLICATION everything FOR ALL TABLES',
    [],
    'template1',
  );
  for (const database of databases) await primary.server.query(`CREATE DATABASE ${database}`);
  await primary.server.query('CHECKPOINT');
  const standbyPid = await start(standby);
  const declared = slotNames(slots).map(
    (name, index) =>
      [name, { type: 'logical', database: databases[index % databases.length], plugin: 'pgoutput' }] as const,
  );
  const session = (await cluster.read()).leader?.session;
  const declaredAtMs = performance.now();
  await cluster.configure({ ...config, slots: Object.fromEntries(declared) });

  const stop = new AbortController();
  const moves: Move[] = [];
  const failures: unknown[] = [];
  const background: Promise<unknown>[] = [];
  try {
    await eventually(async () => (await countSlots(standby.server)) === slots, {
      what: 'all slots to reach the standby',
      timeoutMs,
      intervalMs: 500,
    });
    const setupSeconds = round((performance.now() - declaredAtMs) / 1_000);
    let samplerPid = 0;
    background.push(
      moveSlots(primary.server, databases, moves, stop.signal).catch((error: unknown) => failures.push(error)),
      watchCopies(standby.server, moves, (pid) => (samplerPid = pid), stop.signal).catch((error: unknown) =>
        failures.push(error),
      ),
    );
    // Each slot reads the WAL of the setup twice before its restart position has passed it.
    const areCopied = (sinceMs: number) => (): boolean =>
      databases.every((name) =>
        moves.some(({ database, atMs, copiedAtMs }) => database === name && atMs > sinceMs && copiedAtMs !== null),
      );
    const warmUp = delay(seconds * 500);
    for (let pass = 0; pass < 3; pass += 1)
      await eventually(areCopied(performance.now()), { what: 'the copies to follow', timeoutMs });
    await warmUp;
    const usage = async (): Promise<Record<'server' | 'agent' | 'leader' | 'atMs', number>> => ({
      server: await serverCpuSeconds(standby.server, samplerPid),
      agent: usageOf(standbyPid).cpuSeconds,
      leader: usageOf(leaderPid).cpuSeconds,
      atMs: performance.now(),
    });
    const before = await usage();
    await delay(seconds * 1_000);
    const after = await usage();
    const perMinute = (part: keyof typeof after): number =>
      round(((after[part] - before[part]) * 60_000) / (after.atMs - before.atMs), 2);
    const [stallMs] = await Promise.all([probe?.measure(standby.agent), delay(seconds * 500)]);
    if (failures.length > 0) throw failures[0];
    // A move that has not arrived counts with its age.
    const lags = moves
      .filter(({ atMs }) => atMs >= before.atMs && atMs <= after.atMs)
      .map(({ atMs, copiedAtMs }) => (copiedAtMs ?? performance.now()) - atMs);
    const cost = {
      setupSeconds,
      lagMedianMs: Math.round(describeSeries(lags).median),
      agentCpu: perMinute('agent'),
      serverCpu: perMinute('server'),
      leaderCpu: perMinute('leader'),
      stallMs: stallMs === undefined ? null : Math.round(stallMs),
      rssMiB: Math.round(usageOf(standbyPid).rssMiB),
      load: round(loadavg()[0] ?? NaN),
    };
    stop.abort();
    await Promise.all(background);
    if ((await cluster.read()).leader?.session !== session) throw new Error('the leader lost its session');
    if (!endsWithFailover) return { ...cost, failoverSeconds: null };
    const failoverMs = await failOverWithSlots(cluster, [primary, standby], databases, slots);
    return { ...cost, failoverSeconds: round(failoverMs / 1_000) };
  } catch (error) {
    return { failure: describeError(error) };
  } finally {
    stop.abort();
    await Promise.all(background);
  }
}

/** 0 while the server restarts for a copy. */
async function countSlots(server: PostgresServer): Promise<number> {
  return (await server.query(`SELECT FROM pg_replication_slots WHERE slot_name LIKE 'slot\\_%'`).catch(() => []))
    .length;
}

async function serverCpuSeconds({ dataDir }: PostgresServer, without: number): Promise<number> {
  const postmaster = Number.parseInt(await readFile(join(dataDir, 'postmaster.pid'), 'utf8'));
  const pids = [...(await childrenOf(postmaster)), postmaster].filter((pid) => pid !== without);
  return cpuSecondsWithEnded(pids);
}

export const scaleHeading = line([
  'manager',
  'slots',
  'lag ms',
  'agent CPU',
  'server CPU',
  'leader CPU',
  'stall ms',
  'RSS MiB',
  'setup s',
  'failover s',
  'load',
]);

export function scaleLine(manager: string, slots: number, result: ScaleResult): string {
  if ('failure' in result) return `${line([manager, slots])}  ${result.failure}`;
  const { lagMedianMs, agentCpu, serverCpu, leaderCpu, stallMs, rssMiB, setupSeconds, failoverSeconds, load } = result;
  return line([
    manager,
    slots,
    lagMedianMs,
    agentCpu,
    serverCpu,
    leaderCpu,
    stallMs ?? '-',
    rssMiB,
    setupSeconds,
    failoverSeconds ?? '-',
    load,
  ]);
}

function line(cells: readonly (string | number)[]): string {
  return cells.map((cell) => String(cell).padStart(11)).join('');
}
