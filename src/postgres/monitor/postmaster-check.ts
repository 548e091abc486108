import type { Socket } from 'node:net';
import type { Fault } from '../../domain/health.ts';
import { type ProcessIdentity, usageOf } from '../../process/process-table.ts';
import type { Address } from '../settings.ts';
import { knock } from './ping.ts';

/** A postmaster that has not run for this many checks is given something to do. */
const quietChecks = 4;

/**
 * Returns a check for a postmaster that is suspended, or that does not run although a connection is waiting. Established
 * sessions do not notice either. An overloaded postmaster is runnable, so it never counts as hung.
 */
export function postmasterCheck(address: Address): (postmaster: ProcessIdentity | null) => Fault | null {
  let lastCounters = '';
  let quiet = 0;
  let waiting: Socket | null = null;
  return (postmaster) => {
    const usage = postmaster === null ? null : usageOf(postmaster.pid);
    if (postmaster === null || usage === null) return null;
    const counters = `${postmaster.pid} ${usage.sleeps} ${usage.cpuTicks}`;
    const hasRun = counters !== lastCounters || usage.state === 'R';
    lastCounters = counters;
    quiet = hasRun ? 0 : quiet + 1;
    if (hasRun) {
      waiting?.destroy();
      return null;
    }
    const name = `the postmaster (process ${postmaster.pid})`;
    if (usage.state === 'T' || usage.state === 't') return { kind: 'hung', detail: `${name} is suspended` };
    if (waiting?.destroyed === false && !waiting.connecting) return { kind: 'hung', detail: `${name} is blocked` };
    if (quiet % quietChecks === 0) {
      waiting?.destroy();
      waiting = knock(address);
    }
    return null;
  };
}
