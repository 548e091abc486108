// What agents cost in a minute without writes, and in one with a writer and a consumer.

import { setTimeout as delay } from 'node:timers/promises';
import type { Consumer } from '../demo/consumer.ts';
import type { Writer } from '../demo/writer.ts';
import type { SandboxCluster } from '../sandbox/cluster.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { childrenOf } from '../sandbox/system.ts';
import { eventually } from '../support/eventually.ts';
import { memoryMiB, perMinute, timesOf } from '../support/figures/usage.ts';
import { countWrites, type WriteCount } from './consul-writes.ts';
import { startOrders, untilProtected } from './orders-cluster.ts';

export type IdleAndLoad<Figures> = Readonly<Record<'idle' | 'load', Figures>>;

/** The writes of all agents, and the CPU time and memory of the one that uses most. */
export type Cost = Readonly<
  Record<'keyWritesPerMinute' | 'raftEntriesPerMinute' | 'cpuSecondsPerMinute' | 'rssMiB' | 'pssMiB', number>
>;

/** The guard is the agent's lifeline. */
export type MemberCost = Readonly<Record<`${'agent' | 'guard'}${'CpuSeconds' | 'PssMiB'}`, number>>;

/** Per minute. */
export interface ManagedCost {
  readonly leader: MemberCost;
  /** The one of the standbys that costs more. */
  readonly standby: MemberCost;
  /** Writes to Consul's keys, by all members together. */
  readonly keyWrites: number;
}

interface Workload {
  readonly cluster: SandboxCluster;
  readonly writer: Writer;
  readonly consumer: Consumer;
}

/** The writes to Consul, and the CPU seconds of each process by its id. */
type Rates = Record<keyof WriteCount | number, number>;

/** For agents that only observe. */
export async function measureCost(workload: Workload): Promise<IdleAndLoad<Cost>> {
  const pids = [...workload.cluster.members.values()].map(({ agent }) => agent.process().pid);
  await delay(15_000);
  return idleThenLoaded(workload, 500, pids, (rates) => ({
    keyWritesPerMinute: rates.keyWrites,
    raftEntriesPerMinute: rates.raftEntries,
    cpuSecondsPerMinute: Math.max(...pids.map((pid) => rates[pid]!)),
    rssMiB: Math.max(...pids.map((pid) => memoryMiB(pid, 'Rss'))),
    pssMiB: Math.max(...pids.map((pid) => memoryMiB(pid, 'Pss'))),
  }));
}

/** Three managed members and one logical slot. The load is ten rows a second. */
export async function measureManagedCost(sandbox: Sandbox, major: number): Promise<IdleAndLoad<ManagedCost>> {
  const workload = await startOrders(sandbox, { major, rowsPerSecond: 10 });
  const leader = await untilProtected(workload.cluster);
  sandbox.progress('two minutes of settling, one idle and one under load');
  // After a start, the members publish their last positions, and Node.js shrinks its heap twice.
  await delay(120_000);
  const members = await Promise.all(
    [...workload.cluster.members].map(async ([name, { agent }]) => {
      const { pid } = agent.process();
      const [guard] = await childrenOf(pid);
      if (guard === undefined) throw new Error(`the agent of ${name} has no lifeline`);
      return { name, pid, guard };
    }),
  );
  const pids = members.flatMap(({ pid, guard }) => [pid, guard]);
  return idleThenLoaded(workload, 50, pids, (rates) => {
    const costOf = ({ pid, guard }: (typeof members)[number]): MemberCost => ({
      agentCpuSeconds: rates[pid]!,
      guardCpuSeconds: rates[guard]!,
      agentPssMiB: memoryMiB(pid, 'Pss'),
      guardPssMiB: memoryMiB(guard, 'Pss'),
    });
    const standbys = members.filter(({ name }) => name !== leader).map(costOf);
    return {
      leader: costOf(members.find(({ name }) => name === leader)!),
      standby: standbys.reduce((a, b) => (a.agentCpuSeconds >= b.agentCpuSeconds ? a : b)),
      keyWrites: rates.keyWrites,
    };
  });
}

async function idleThenLoaded<Figures>(
  { cluster, writer, consumer }: Workload,
  warmUpRows: number,
  pids: readonly number[],
  figuresOf: (rates: Rates) => Figures,
): Promise<IdleAndLoad<Figures>> {
  const cpu = (): Record<number, number> => Object.fromEntries(pids.map((pid) => [pid, timesOf(pid).cpuSeconds]));
  const counters = async (): Promise<Rates> => ({ ...(await countWrites(cluster)), ...cpu() });
  const minute = async (): Promise<Figures> => figuresOf(await perMinute(counters, () => delay(60_000)));
  const idle = await minute();
  writer.start();
  consumer.start();
  try {
    await eventually(() => consumer.distinct > warmUpRows, { what: 'the consumer to have rows', timeoutMs: 60_000 });
    return { idle, load: await minute() };
  } finally {
    await Promise.all([writer.stop(), consumer.stop()]);
  }
}
