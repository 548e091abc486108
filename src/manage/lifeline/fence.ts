import { describeError } from '../../base/errors.ts';
import { type Killed, type KillLimits, killServer } from '../../postgres/control/kill-server.ts';
import { type ProcessIdentity, processWith } from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { machineMs } from './message.ts';
import { startersOn } from './starters.ts';

/** A server usually ends within a few milliseconds, and a hung disk must not delay a fence. */
const limits: KillLimits = { quitMs: 500, readMs: 200 };

/**
 * Stops the server on the data directory `root` at once. Every process of it gets SIGQUIT (an immediate stop), and is
 * killed after half a second. So no more writes are accepted, even if the postmaster hangs or is already dead. Programs
 * that are just starting a server there are killed, too. `known`: the postmaster as last seen, in case the disk hangs.
 */
export async function fence(root: string, known: ProcessIdentity | null): Promise<Killed> {
  const first = await killServer(root, limits, { monotonicMs: machineMs }, known);
  const trouble = [first.trouble];
  for (const starter of await startersOn(root, limits.readMs)) trouble.push(attempt(starter, 'SIGKILL'));
  // For a server that came up meanwhile.
  const second = await killServer(root, limits, { monotonicMs: machineMs }, known);
  return {
    pid: first.pid ?? second.pid,
    killed: first.killed || second.killed,
    trouble: [...trouble, second.trouble].find((text) => text !== null) ?? null,
  };
}

/** What kept the signal from being sent; null = nothing did. */
function attempt(process: ProcessIdentity, name: NodeJS.Signals): string | null {
  try {
    signal(process, name);
    return null;
  } catch (error) {
    return processWith(process.pid) === null ? null : describeError(error);
  }
}
