// What a command costs, since monitoring may run it every few seconds.

import process from 'node:process';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { run } from '../sandbox/run.ts';
import { timesOf } from '../support/figures/usage.ts';
import { startOrders, untilProtected } from './orders-cluster.ts';

/** The CPU time of an ended process is known in ticks of 10 ms, so only the mean of many runs is exact enough. */
export const commandRuns = 20;

/** The mean CPU seconds of each command, beside three managed members with one slot. */
export async function measureCommands(sandbox: Sandbox, major: number): Promise<Readonly<Record<string, number>>> {
  const { cluster } = await startOrders(sandbox, { major, rowsPerSecond: 0 });
  const { configFile } = cluster.member(await untilProtected(cluster)).agent;
  const cpuSeconds = async (...args: readonly string[]): Promise<number> => {
    const before = timesOf(process.pid).childrenCpuSeconds;
    for (let count = 0; count < commandRuns; count += 1) await run(process.execPath, args);
    return (timesOf(process.pid).childrenCpuSeconds - before) / commandRuns;
  };
  return {
    'slotkeeper status': await cpuSeconds(slotkeeperScript(), 'status', '--config', configFile),
    'slotkeeper --version': await cpuSeconds(slotkeeperScript(), '--version'),
    'node --eval 0': await cpuSeconds('--eval', '0'),
  };
}
