// What processes cost. Linux only.

import { readFileSync } from 'node:fs';
import { childrenOf, isRunning } from '../../sandbox/system.ts';

/** USER_HZ, the unit of the times in /proc. */
const ticksPerSecond = 100;

export interface ProcessTimes {
  readonly name: string;
  readonly cpuSeconds: number;
  /** Of the children that have ended. */
  readonly childrenCpuSeconds: number;
}

/** A process that has ended has none, because they count for its parent. `proc` may be that of another PID namespace. */
export function timesOf(pid: number, proc = '/proc'): ProcessTimes {
  let stat: string;
  try {
    stat = readFileSync(`${proc}/${pid}/stat`, 'utf8');
  } catch {
    return { name: '', cpuSeconds: 0, childrenCpuSeconds: 0 };
  }
  // The name may contain spaces and parentheses. After it, utime, stime, cutime and cstime have the indexes 11 to 14.
  const [, name = '', rest = ''] = /\((.*)\) (.*)/s.exec(stat) ?? [];
  const fields = rest.split(' ').map(Number);
  const seconds = (index: number): number => (fields[index]! + fields[index + 1]!) / ticksPerSecond;
  return { name, cpuSeconds: seconds(11), childrenCpuSeconds: seconds(13) };
}

type MemoryKind = 'Rss' | 'Pss' | 'Anonymous';

/** Pss counts shared pages, such as Node's binary, in parts. Throws if the process has ended. */
export function memoryMiB(pid: number, kind: MemoryKind): number {
  const [file, field] = kind === 'Rss' ? ['status', 'VmRSS'] : ['smaps_rollup', kind];
  return (
    Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1]) / 1_024
  );
}

/** The sum over those that still run. */
export function memoryOfAllMiB(pids: readonly number[], kind: MemoryKind): number {
  return pids.filter(isRunning).reduce((total, pid) => total + memoryMiB(pid, kind), 0);
}

/** An agent's child processes, such as the lifeline, without its server. */
export async function helpersOf(agent: number, postmaster: number | undefined): Promise<number[]> {
  return (await childrenOf(agent)).filter((pid) => pid !== postmaster);
}

/** By how much each counter grows per minute while `meanwhile` runs. */
export async function perMinute<Name extends string | number>(
  read: () => Record<Name, number> | Promise<Record<Name, number>>,
  meanwhile: () => Promise<unknown>,
): Promise<Record<Name, number>> {
  const before = await read();
  const fromMs = performance.now();
  await meanwhile();
  const rates = { ...(await read()) };
  const minutes = (performance.now() - fromMs) / 60_000;
  for (const name of Object.keys(rates) as Name[]) rates[name] = (rates[name] - before[name]) / minutes;
  return rates;
}
