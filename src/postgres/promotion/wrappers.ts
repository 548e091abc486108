import { setTimeout as delay } from 'node:timers/promises';
import { hasCode } from '../../base/errors.ts';
import { parentOf, type ProcessIdentity, processWith, programOf, usageOf } from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';

// A program such as runuser, su or sudo stops itself when its child is stopped, for the sake of a shell's job control. It does not
// continue when the child does. Until then it passes on no signal, and does not notice that the server has exited.

const settlesWithinMs = 1_000;

/** The ancestors of the postmaster, nearest first. */
export function wrappersOf({ pid }: ProcessIdentity): readonly ProcessIdentity[] {
  const parent = processWith(parentOf(pid) ?? 0);
  // If this process is stopped, that is not because of its child.
  return parent === null || parent.pid === process.pid ? [] : [parent, ...wrappersOf(parent)];
}

/**
 * Resumes the wrappers that have stopped with the postmaster, which must be running again. Resolves to those that this user may
 * not signal.
 */
export async function resumeWrappers(wrappers: readonly ProcessIdentity[]): Promise<readonly ProcessIdentity[]> {
  const refused: ProcessIdentity[] = [];
  for (const wrapper of wrappers) {
    if ((await settledState(wrapper)) !== 'T') break;
    try {
      signal(wrapper, 'SIGCONT');
    } catch (error) {
      if (!hasCode(error, 'EPERM')) throw error;
      refused.push(wrapper);
    }
  }
  return refused;
}

/** A wrapper that is running may be about to stop itself. */
async function settledState({ pid }: ProcessIdentity): Promise<string | undefined> {
  const deadlineMs = performance.now() + settlesWithinMs;
  while (usageOf(pid)?.state === 'R' && performance.now() < deadlineMs) await delay(2);
  return usageOf(pid)?.state;
}

export function stoppedWrappers(wrappers: readonly ProcessIdentity[]): string {
  const pids = wrappers.map(({ pid }) => pid);
  return (
    `the server runs, but its parent process (${pids.map(programOf).join(', ')}) has stopped itself at the write barrier, ` +
    `and this user may not resume it; run kill -CONT ${pids.join(' ')} as root`
  );
}
