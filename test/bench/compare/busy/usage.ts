// What a standby spends on the copies.

import { readFileSync } from 'node:fs';
import { childrenOf, isRunning } from '../../../sandbox/system.ts';
import { helpersOf, timesOf } from '../../../support/figures/usage.ts';
import type { Pair } from '../../scale-pair.ts';

/** Since the processes started, including those that have ended. */
export interface StandbyUsage {
  readonly serverCpuSeconds: number;
  readonly agentCpuSeconds: number;
  /** By the server's `read` calls, also from the page cache. */
  readonly readBytes: number;
}

/** Their work is the same whoever keeps the slots. */
const replayTitle = /startup|walreceiver|checkpointer|background writer|io worker/;

/** `ownBackend` is that of the sampling, which is left out. */
export async function standbyUsage({ standby, managed }: Pair, ownBackend: number): Promise<StandbyUsage> {
  const postmaster = await standby.postmasterPid();
  if (postmaster === undefined) throw new Error(`${standby.name} is not running`);
  // An agent that has ended would look cheap.
  if (managed !== null && !isRunning(managed.standbyPid))
    throw new Error(`the agent of ${standby.name} is not running`);
  const agent = managed === null ? [] : [...(await helpersOf(managed.standbyPid, postmaster)), managed.standbyPid];
  const children = await childrenOf(postmaster);
  const counted = children.filter((pid) => pid !== ownBackend && !replayTitle.test(procFile(pid, 'cmdline')));
  // The postmaster comes last, because the counters of a child that ends meanwhile move to it.
  const server = [...counted, postmaster];
  return {
    serverCpuSeconds: sumOver(server, cpuSecondsOf),
    agentCpuSeconds: sumOver(agent, cpuSecondsOf),
    readBytes: sumOver(server, readBytesOf),
  };
}

function sumOver(pids: readonly number[], of: (pid: number) => number): number {
  return pids.reduce((sum, pid) => sum + of(pid), 0);
}

function cpuSecondsOf(pid: number): number {
  const { cpuSeconds, childrenCpuSeconds } = timesOf(pid);
  return cpuSeconds + childrenCpuSeconds;
}

function readBytesOf(pid: number): number {
  return Number(/^rchar: (\d+)/m.exec(procFile(pid, 'io'))?.[1] ?? 0);
}

/** Empty if the process has ended. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch (error) {
    if (isRunning(pid)) throw error;
    return '';
  }
}
