import { loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { Consumer } from '../demo/consumer.ts';
import { longestGapMs, type Writer } from '../demo/writer.ts';
import type { SandboxCluster, SandboxMember } from '../sandbox/cluster.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { childrenOf, signalProcess } from '../sandbox/system.ts';
import { eventually } from '../support/eventually.ts';
import { seriesOf, type Series } from '../support/figures/statistics.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { startOrders, untilProtected } from './orders-cluster.ts';

const ttlSeconds = 30;
const timeoutMs = 120_000;

/** Kill to the first write that is accepted, and for a switchover the time without one; in milliseconds. */
export interface FailoverSeries {
  readonly agentAndServerMs: Series;
  readonly serverMs: Series;
  /** Agent, server, lifeline and Consul agent: nobody is left to tell. */
  readonly hostMs: Series;
  readonly switchoverMs: Series;
  /** What a host that is gone takes is bound by this. */
  readonly ttlSeconds: number;
  /** Rows whose COMMIT had returned, and how many of them are in the table, and have reached the consumer, no more. */
  readonly acknowledged: number;
  readonly lost: number;
  readonly missed: number;
  /** The machine's load average over the last minute, at the begin of each sample. */
  readonly load: Series;
}

export interface FailoverBench {
  readonly major: number;
  readonly samples: number;
  readonly say: (line: string) => void;
}

/**
 * Three members that slotkeeper leads in synchronous mode, each with a Consul client agent of its own beside one Consul
 * server; rows are written to whichever member answers 200 at `/primary`, and a consumer reads them through a slot. Each
 * sample begins when the cluster is whole: both standbys stream, one is synchronous, and the slot is ready on both.
 */
export async function measureFailovers(sandbox: Sandbox, bench: FailoverBench): Promise<FailoverSeries> {
  const { major, say } = bench;
  const dcs = { ttl: ttlSeconds, synchronous_mode: true };
  const options = { major, dcs, rowsPerSecond: 100, consulClients: true } as const;
  const { cluster, writer, consumer } = await startOrders(sandbox, options);
  writer.start();
  consumer.start();
  const loads: number[] = [];
  const series = async (what: string, sampleOf: (leader: string) => Promise<number>): Promise<Series> => {
    const values: number[] = [];
    for (let sample = 1; sample <= bench.samples; sample += 1) {
      const leader = await untilAtRest(cluster);
      loads.push(loadavg()[0] ?? Number.NaN);
      values.push(await sampleOf(leader));
      say(`PostgreSQL ${major}: ${what}, ${sample} of ${bench.samples}: ${Math.round(values.at(-1) ?? Number.NaN)} ms`);
    }
    return seriesOf(values);
  };
  const killed = (victims: (member: SandboxMember) => Promise<void>) => (name: string) =>
    untilWrittenAfter(cluster.member(name), victims, writer);
  try {
    const agentAndServerMs = await series('agent and server killed', killed(killAgentAndServer));
    const serverMs = await series(
      'server killed',
      killed((member) => member.server.kill()),
    );
    const switchoverMs = await series('switchover', (leader) => switchOver(cluster, leader, writer));
    const hostMs = await series('host gone', killed(killHost));
    const last = await untilAtRest(cluster);
    await writer.stop();
    const lost = await lostRows(cluster.member(last), writer);
    return {
      agentAndServerMs,
      serverMs,
      hostMs,
      switchoverMs,
      ttlSeconds,
      acknowledged: writer.acknowledged.size,
      lost,
      missed: await missedRows(writer, consumer),
      load: seriesOf(loads),
    };
  } finally {
    await Promise.all([writer.stop(), consumer.stop()]);
  }
}

/** Brings back what the sample before has killed; resolves to the leader of a cluster that lacks nothing. */
async function untilAtRest(cluster: SandboxCluster): Promise<string> {
  for (const { consul, agent } of cluster.members.values()) {
    if (consul.pid === undefined) await consul.start();
    if (!agent.process().running) await agent.start();
  }
  const leader = await untilProtected(cluster);
  await untilStandbysAreSynchronous(cluster);
  // at any moment of what goes on every second, renewals for one
  await delay(1_000 + 1_000 * Math.random());
  return leader;
}

async function untilWrittenAfter(
  member: SandboxMember,
  kill: (member: SandboxMember) => Promise<void>,
  writer: Writer,
): Promise<number> {
  const beganAtMs = performance.now();
  await kill(member);
  const written = await eventually(() => writer.firstOnNewConnection(beganAtMs), {
    what: 'a write to be accepted',
    timeoutMs,
    intervalMs: 5,
  });
  return written - beganAtMs;
}

async function killAgentAndServer({ agent, server }: SandboxMember): Promise<void> {
  await Promise.all([agent.kill(), server.kill()]);
}

/** As when its power fails: at one moment, and with everything that the agent has started. */
async function killHost({ agent, server, consul }: SandboxMember): Promise<void> {
  const postmaster = await server.postmasterPid();
  const children = (await childrenOf(agent.process().pid)).filter((pid) => pid !== postmaster);
  const agents = [consul.kill(), agent.kill()];
  for (const child of children) signalProcess(child, 'SIGKILL');
  await Promise.all([...agents, server.kill()]);
}

async function switchOver(cluster: SandboxCluster, leader: string, writer: Writer): Promise<number> {
  const [candidate] = await untilStandbysAreSynchronous(cluster);
  const askedAtMs = performance.now();
  const answer = await fetch(`${cluster.member(leader).agent.restUrl}/switchover`, {
    method: 'POST',
    body: JSON.stringify({ leader, candidate }),
  });
  const said = await answer.text();
  if (!answer.ok) throw new Error(`the switchover was refused: ${said}`);
  await untilWhole(cluster);
  const now = writer.acknowledged.size;
  await eventually(() => writer.acknowledged.size > now, { what: 'a write', timeoutMs });
  return longestGapMs(writer.acknowledged, askedAtMs);
}

async function lostRows({ server }: SandboxMember, writer: Writer): Promise<number> {
  const rows = await server.query<{ id: string }>('SELECT id::text FROM orders');
  const kept = new Set(rows.map(({ id }) => Number(id)));
  return [...writer.acknowledged.keys()].filter((row) => !kept.has(row)).length;
}

async function missedRows(writer: Writer, consumer: Consumer): Promise<number> {
  const missing = (): number => {
    const { rows } = consumer;
    return [...writer.acknowledged.keys()].filter((row) => !rows.has(row)).length;
  };
  const deadlineMs = performance.now() + timeoutMs;
  while (missing() > 0 && performance.now() < deadlineMs) await delay(100);
  return missing();
}
