import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { childrenOf, isRunning } from '../sandbox/system.ts';
import { memoryMiB, timesOf } from '../support/figures/usage.ts';
import { countRaftEntries } from './consul-writes.ts';
import type { Pair } from './scale-pair.ts';

/** Counters since the start; CPU time is in seconds. Those of agents and Consul are 0 where there are none. */
export type PairUsage = Readonly<
  Record<'primaryServer' | 'standbyServer' | 'leaderAgent' | 'standbyAgent' | 'raftEntries', number>
>;

/** `samplerPid` is the benchmark's own backend on the standby, which is left out. */
export async function usageOfPair(pair: Pair, samplerPid: number): Promise<PairUsage> {
  const [leader, standby] = await agentProcesses(pair);
  return {
    primaryServer: await serverCpuSeconds(pair.primary, samplerPid),
    standbyServer: await serverCpuSeconds(pair.standby, samplerPid),
    leaderAgent: cpuSecondsWithEnded(leader),
    standbyAgent: cpuSecondsWithEnded(standby),
    raftEntries: pair.managed === null ? 0 : await countRaftEntries(pair.managed.cluster),
  };
}

/** The resident memory of the leader's agent and of the standby's. */
export async function agentsRssMiB(pair: Pair): Promise<readonly [leader: number, standby: number]> {
  const sum = (pids: readonly number[]): number =>
    pids.filter(isRunning).reduce((total, pid) => total + memoryMiB(pid, 'Rss'), 0);
  const [leader, standby] = await agentProcesses(pair);
  return [sum(leader), sum(standby)];
}

/** Each agent with its helpers, such as the lifeline, but without the server. */
async function agentProcesses({ managed, primary, standby }: Pair): Promise<readonly [number[], number[]]> {
  if (managed === null) return [[], []];
  const family = async (agent: number, server: PostgresServer): Promise<number[]> => {
    const postmaster = await server.postmasterPid();
    return [...(await childrenOf(agent)), agent].filter((pid) => pid !== postmaster);
  };
  return [await family(managed.leaderPid, primary), await family(managed.standbyPid, standby)];
}

async function serverCpuSeconds(server: PostgresServer, without: number): Promise<number> {
  const postmaster = await server.postmasterPid();
  if (postmaster === undefined) throw new Error(`${server.name} is not running`);
  return cpuSecondsWithEnded([...(await childrenOf(postmaster)), postmaster].filter((pid) => pid !== without));
}

function cpuSecondsWithEnded(pids: readonly number[]): number {
  return pids.map((pid) => timesOf(pid)).reduce((sum, one) => sum + one.cpuSeconds + one.childrenCpuSeconds, 0);
}
