// What processes cost. Linux only.

import { readdirSync, readFileSync } from 'node:fs';
import { childrenOf, isRunning } from '../../sandbox/system.ts';

/** USER_HZ, the unit of the times in /proc. */
const ticksPerSecond = 100;

export interface ProcessTimes {
  readonly name: string;
  readonly cpuSeconds: number;
  /** Of the children that have ended. */
  readonly childrenCpuSeconds: number;
}

/** Null if the process has ended. The fields are those after the name: the parent has the index 1. */
export function statOf(pid: number, proc = '/proc'): { readonly name: string; readonly fields: number[] } | null {
  try {
    // The name may contain spaces and parentheses.
    const [, name = '', rest = ''] = /\((.*)\) (.*)/s.exec(readFileSync(`${proc}/${pid}/stat`, 'utf8')) ?? [];
    return { name, fields: rest.split(' ').map(Number) };
  } catch {
    return null;
  }
}

/** A process that has ended has none, because they count for its parent. `proc` may be that of another PID namespace. */
export function timesOf(pid: number, proc = '/proc'): ProcessTimes {
  const stat = statOf(pid, proc);
  if (stat === null) return { name: '', cpuSeconds: 0, childrenCpuSeconds: 0 };
  // utime, stime, cutime and cstime have the indexes 11 to 14.
  const seconds = (index: number): number => (stat.fields[index]! + stat.fields[index + 1]!) / ticksPerSecond;
  // Both are lower bounds: ticks are rounded down, and the scheduler's counters lack the threads that have ended.
  const cpuSeconds = Math.max(seconds(11), scheduledSeconds(`${proc}/${pid}/task`));
  return { name: stat.name, cpuSeconds, childrenCpuSeconds: seconds(13) };
}

/** 0 if the kernel has no such counters, or if a thread ends meanwhile. */
function scheduledSeconds(tasks: string): number {
  const nanoseconds = (task: string): number => parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8'), 10);
  try {
    return readdirSync(tasks).reduce((sum, task) => sum + nanoseconds(task), 0) / 1e9;
  } catch {
    return 0;
  }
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
