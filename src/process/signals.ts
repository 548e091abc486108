// The only file that sends signals to processes other than this one's own children. None is sent to a bare number.

import type { Clock } from '../base/clock.ts';
import { hasCode } from '../base/errors.ts';
import { isAlive, isNumberReused, type ProcessIdentity } from './process-table.ts';

/** Signals the process if it still is the same; false = it is gone. Throws when it may not be signalled. */
export function signal(identity: ProcessIdentity, name: NodeJS.Signals): boolean {
  return isAlive(identity) && send(identity.pid, name);
}

/**
 * Signals the process group that `leader` began; false = it is gone. The group may outlive its leader: the kernel does not
 * reuse the number while it has members.
 */
export function signalGroup(leader: ProcessIdentity, name: NodeJS.Signals): boolean {
  // For kill(2), 0 is our own group and -1 is every process of the machine.
  return leader.pid > 1 && !isNumberReused(leader) && send(-leader.pid, name);
}

function send(target: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(target, name);
  } catch (error) {
    if (hasCode(error, 'ESRCH')) return false;
    throw error;
  }
}

/** Whether all of them were gone within the time. */
export async function untilGone(
  processes: readonly ProcessIdentity[],
  clock: Clock,
  withinMs: number,
): Promise<boolean> {
  const deadline = clock.monotonicMs() + withinMs;
  for (;;) {
    if (!processes.some(isAlive)) return true;
    if (clock.monotonicMs() >= deadline) return false;
    await new Promise<void>((resolve) => clock.scheduler.schedule(() => resolve(), 10));
  }
}
