import { describeError } from '../base/errors.ts';
import { type Killed, type KillLimits, killServer } from '../postgres/control/kill-server.ts';
import { processesOf, processWith, signal, type ProcessIdentity } from '../process/process-table.ts';
import { machineMs } from './message.ts';

/** A server usually ends within a few milliseconds, and a hung disk must not delay a fence. */
const limits: KillLimits = { quitMs: 500, readMs: 200 };

/**
 * Programs that may be about to start a server. `pg_ctl start` runs `sh -c 'exec …/postgres'`, and `setpriv` becomes
 * the server in the same way.
 */
const starters: ReadonlySet<string> = new Set(['pg_ctl', 'postgres', 'setpriv', 'sh', 'dash', 'bash']);
const startsServer = /\bpg_ctl"? .*\b(?:re)?start\b|\bpostgres"? /;

/**
 * Stops the server on the data directory `root` at once. Every process of it gets SIGQUIT (an immediate stop), and is
 * killed after half a second. So no more writes are accepted, even if the postmaster hangs or is already dead. Programs
 * that are just starting a server there are killed, too. `known`: the postmaster as last seen, in case the disk hangs.
 */
export async function fence(root: string, known: ProcessIdentity | null): Promise<Killed> {
  const first = await killServer(root, limits, { monotonicMs: machineMs }, known);
  const trouble = [first.trouble];
  for (const starter of startersOn(root)) trouble.push(attempt(starter, 'SIGKILL'));
  // For a server that came up meanwhile.
  const second = await killServer(root, limits, { monotonicMs: machineMs }, known);
  return {
    pid: first.pid ?? second.pid,
    killed: first.killed || second.killed,
    trouble: [...trouble, second.trouble].find((text) => text !== null) ?? null,
  };
}

/** Whether something is about to run a server there. */
export function isBeingStarted(root: string): boolean {
  return startersOn(root).length > 0;
}

function startersOn(root: string): readonly ProcessIdentity[] {
  return processesOf(starters, (commandLine) => startsServer.test(commandLine) && commandLine.includes(root));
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
