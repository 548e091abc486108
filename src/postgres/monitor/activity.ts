import {
  childrenOf,
  commandLineOf,
  type ProcessIdentity,
  type ProcessUsage,
  usageOf,
} from '../../process/process-table.ts';
import { harmlessChild } from '../files/server-processes.ts';

/** The processes of a server at one moment, by process id. */
export type ActivitySample = ReadonlyMap<number, ProcessSample>;

export interface ProcessSample extends ProcessUsage {
  /** `recovery`: the startup process, or what it runs. `waiter`: a backend that waits for a lock. */
  readonly kind: 'recovery' | 'waiter' | 'other';
}

/** Idle processes wake up regularly, but stay below these amounts between two samples. */
const workTicks = 3;
const pageBytes = 8_192;

/**
 * The postmaster is included only until it has children, because its counters also grow with each of the agent's own attempts
 * to connect. Process titles are not translated.
 */
export function sampleActivity(postmaster: ProcessIdentity): ActivitySample {
  const sample = new Map<number, ProcessSample>();
  const add = (each: ProcessIdentity, kind: ProcessSample['kind']): void => {
    const usage = usageOf(each.pid);
    if (usage !== null) sample.set(each.pid, { ...usage, kind });
    if (kind === 'recovery') for (const child of childrenOf(each)) add(child, kind);
  };
  for (const child of childrenOf(postmaster)) {
    const title = commandLineOf(child.pid);
    // On a stuck server the logger is busy with failed connections, and the archiver with retries.
    if (harmlessChild.test(title)) continue;
    add(child, /: startup\b/.test(title) ? 'recovery' : title.endsWith(' waiting') ? 'waiter' : 'other');
  }
  if (sample.size === 0) add(postmaster, 'other');
  return sample;
}

/** Whether the server has worked between two samples, however slowly. A lock that a client holds is no defect of the server. */
export function hasWorked(before: ActivitySample, now: ActivitySample): boolean {
  const isSuspended = [...now.values()].some(({ state }) => state === 'T' || state === 't');
  return [...now].some(([pid, is]) => {
    if (is.kind === 'waiter' && !isSuspended) return true;
    const was = before.get(pid);
    if (was === undefined) return is.kind === 'recovery';
    // Syncing files moves no bytes and takes no CPU time.
    if ((is.kind === 'recovery' || is.state === 'D') && is.sleeps > was.sleeps) return true;
    const bytes = is.readBytes - was.readBytes + (is.writtenBytes - was.writtenBytes);
    return (is.state === 'R' && was.state === 'R') || is.cpuTicks - was.cpuTicks >= workTicks || bytes >= pageBytes;
  });
}

export function hasWritten(before: ActivitySample, now: ActivitySample): boolean {
  return [...now].some(([pid, is]) => is.writtenBytes - (before.get(pid) ?? is).writtenBytes >= pageBytes);
}
