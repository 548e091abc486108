import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** What a process has cost so far. Linux only: read from /proc. */
export interface ProcessUsage {
  readonly rssMiB: number;
  /** RSS with what is shared with other processes (the pages of Node's own binary, most of all) counted in parts. */
  readonly pssMiB: number;
  readonly cpuSeconds: number;
}

export function usageOf(pid: number): ProcessUsage {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  const rssKiB = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]);
  const pssKiB = Number(/^Pss:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]);
  const fields = statOf(pid);
  const ticks = Number(fields[11]) + Number(fields[12]);
  return { rssMiB: rssKiB / 1_024, pssMiB: pssKiB / 1_024, cpuSeconds: ticks / ticksPerSecond() };
}

/** The CPU time of these processes and of their children that have ended. */
export function cpuSecondsWithEnded(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    try {
      for (const field of statOf(pid).slice(11, 15)) ticks += Number(field);
    } catch {
      // The process has ended, and its time counts for its parent.
    }
  }
  return ticks / ticksPerSecond();
}

/** The fields after the name, which may contain spaces. utime, stime, cutime and cstime have the indexes 11 to 14. */
function statOf(pid: number): readonly string[] {
  return readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ');
}

function ticksPerSecond(): number {
  return Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));
}
