import { setTimeout as delay } from 'node:timers/promises';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { childrenOf, isRunning } from '../sandbox/system.ts';
import { helpersOf, memoryOfAllMiB, perMinute, timesOf } from '../support/figures/usage.ts';
import { countRaftEntries } from './consul-writes.ts';
import type { Pair } from './scale-pair.ts';

/** CPU time is in seconds. An agent includes its helper processes, and a server the processes that have ended. */
type Counters = Record<'primaryCpu' | 'standbyCpu' | 'leaderAgentCpu' | 'standbyAgentCpu' | 'raftEntries', number>;

/** The counters are per minute, and memory is that at the end. The figures of agents and Consul are 0 where there are none. */
export type PairUsage = Readonly<Counters & Record<'leaderPssMiB' | 'standbyPssMiB' | 'standbyRssMiB', number>>;

/** `ownBackends` are those of the workload and the sampling, which are left out. They must stay connected meanwhile. */
export async function measureUsage(pair: Pair, seconds: number, ownBackends: readonly number[]): Promise<PairUsage> {
  const rates = await perMinute(
    () => countersOf(pair, ownBackends),
    () => delay(seconds * 1_000),
  );
  const [leader, standby] = await agentProcesses(pair);
  return {
    ...rates,
    leaderPssMiB: memoryOfAllMiB(leader, 'Pss'),
    standbyPssMiB: memoryOfAllMiB(standby, 'Pss'),
    standbyRssMiB: memoryOfAllMiB(standby, 'Rss'),
  };
}

async function countersOf(pair: Pair, ownBackends: readonly number[]): Promise<Counters> {
  const [leader, standby] = await agentProcesses(pair);
  return {
    leaderAgentCpu: cpuSecondsWithEnded(leader),
    standbyAgentCpu: cpuSecondsWithEnded(standby),
    primaryCpu: await serverCpuSeconds(pair.primary, ownBackends),
    standbyCpu: await serverCpuSeconds(pair.standby, ownBackends),
    raftEntries: pair.managed === null ? 0 : await countRaftEntries(pair.managed.cluster),
  };
}

async function agentProcesses({ managed, primary, standby }: Pair): Promise<readonly [number[], number[]]> {
  if (managed === null) return [[], []];
  const family = async (agent: number, server: PostgresServer): Promise<number[]> => {
    // An agent that has ended would look cheap.
    if (!isRunning(agent)) throw new Error(`the agent of ${server.name} is not running`);
    return [...(await helpersOf(agent, await server.postmasterPid())), agent];
  };
  return [await family(managed.leaderPid, primary), await family(managed.standbyPid, standby)];
}

async function serverCpuSeconds(server: PostgresServer, without: readonly number[]): Promise<number> {
  const postmaster = await server.postmasterPid();
  if (postmaster === undefined) throw new Error(`${server.name} is not running`);
  return cpuSecondsWithEnded([...(await childrenOf(postmaster)), postmaster].filter((pid) => !without.includes(pid)));
}

function cpuSecondsWithEnded(pids: readonly number[]): number {
  return pids.map((pid) => timesOf(pid)).reduce((sum, one) => sum + one.cpuSeconds + one.childrenCpuSeconds, 0);
}
