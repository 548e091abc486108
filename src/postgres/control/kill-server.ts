import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { canRun, childrenOf, isAlive, type ProcessIdentity } from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { findServer, uncertaintyOf } from '../files/server-processes.ts';

export interface Killed {
  /** The postmaster that was stopped, or a process that had outlived it; null = nothing ran. */
  readonly pid: number | null;
  /** Whether SIGKILL was needed. */
  readonly killed: boolean;
  /** Why the server may still commit; null = it cannot. */
  readonly trouble: string | null;
}

export interface KillLimits {
  /** The time between SIGQUIT and SIGKILL. */
  readonly quitMs: number;
  /** The longest wait for a read from the data directory. */
  readonly readMs: number;
}

/** A killed process that still exists after this time is stuck in the kernel, for example on a hung disk. */
const exitMs = 1_500;
const checkEveryMs = 10;

/**
 * An immediate shutdown that needs neither the disk nor the postmaster's cooperation: every process of the server gets
 * SIGQUIT, then SIGKILL. One that is stuck in the kernel with SIGKILL pending counts as stopped, because it can never
 * acknowledge a commit. `last`: a postmaster that the caller has seen on the directory.
 */
export async function killServer(
  dataDir: string,
  { quitMs, readMs }: KillLimits,
  clock: Pick<Clock, 'monotonicMs'>,
  last: ProcessIdentity | null = null,
): Promise<Killed> {
  const startedAtMs = clock.monotonicMs();
  const signalled = new Map<number, ProcessIdentity>();
  let refusal: string | null = null;
  let killedAtMs: number | null = null;
  const send = (each: ProcessIdentity, name: NodeJS.Signals): void => {
    try {
      signal(each, name);
    } catch (error) {
      refusal = describeError(error);
    }
  };
  const quit = (processes: readonly ProcessIdentity[]): void => {
    for (const each of processes.filter(({ pid }) => !signalled.has(pid))) {
      signalled.set(each.pid, each);
      send(each, 'SIGQUIT');
    }
  };
  quit(familyOf(last));
  for (;;) {
    const found = await findServer(dataDir, readMs);
    const { postmaster, orphans } = found;
    quit([...familyOf(postmaster), ...orphans]);
    const left = [...signalled.values()].filter(isAlive);
    if (left.length > 0 && clock.monotonicMs() - startedAtMs > quitMs) {
      killedAtMs ??= clock.monotonicMs();
      for (const each of left) send(each, 'SIGKILL');
    }
    // While the postmaster was alive in this round, it may have forked a child that only the next round finds.
    const isOver = left.length === 0 && postmaster === null;
    if (isOver || (killedAtMs !== null && clock.monotonicMs() - killedAtMs > exitMs)) {
      const isCertain = found.isCertain || (last !== null && !found.isHidden);
      const trouble = troubleOf(left.filter(canRun), refusal) ?? (isCertain ? null : uncertaintyOf(found, dataDir));
      return { pid: [...signalled.keys()][0] ?? null, killed: killedAtMs !== null, trouble };
    }
    await delay(checkEveryMs);
  }
}

/** The postmaster and its children; nothing if it has exited. */
export function familyOf(postmaster: ProcessIdentity | null): readonly ProcessIdentity[] {
  return postmaster !== null && isAlive(postmaster) ? [postmaster, ...childrenOf(postmaster)] : [];
}

function troubleOf(running: readonly ProcessIdentity[], refusal: string | null): string | null {
  if (running.length === 0) return null;
  return refusal ?? `could not kill process ${running.map(({ pid }) => pid).join(', ')}`;
}
