import { setTimeout as delay } from 'node:timers/promises';
import { harmlessChild } from '../../../postgres/files/server-processes.ts';
import { type Guard, isSuspended, resume } from '../../../postgres/promotion/suspension.ts';
import {
  childrenOf,
  commandLineOf,
  isPending,
  isSame,
  type ProcessIdentity,
  usageOf,
} from '../../../process/process-table.ts';
import { signal } from '../../../process/signals.ts';

const suspendWithinMs = 5_000;
/** A suspended process may hold a spinlock. PostgreSQL panics when another has waited for one for about two minutes. */
const longestHoldMs = 60_000;

/** PostgreSQL's own processes on a standby. One that is missing here is suspended, which at worst delays the promotion. */
const auxiliaryTitle =
  /: (startup|checkpointer|background writer|walreceiver|walsummarizer|io worker|slotsync worker)( |$)/;
/** The title of a session begins with the name of its role, which can be anything, and continues with the client's address. */
const clientAddress = / (\[local\]|\S+\(\d+\))( |$)/;

export function isAuxiliary({ pid }: ProcessIdentity): boolean {
  const title = commandLineOf(pid);
  return (auxiliaryTitle.test(title) || harmlessChild.test(title)) && !clientAddress.test(title);
}

/** A process with SIGSTOP pending may still count as running, but never as asleep. */
function mayBeHeld({ pid }: ProcessIdentity): boolean {
  return usageOf(pid)?.state !== 'S';
}

/** Keeps suspended whatever could write: the postmaster, which starts new processes, and its children. */
export class WriterHold {
  readonly #guard: Guard;
  readonly #postmaster: ProcessIdentity;
  #sessions: readonly ProcessIdentity[] = [];
  #limit: NodeJS.Timeout | undefined;

  constructor(guard: Guard, postmaster: ProcessIdentity) {
    this.#guard = guard;
    this.#postmaster = postmaster;
  }

  /**
   * Resolves to its children. They come from the process table, because `pg_stat_activity` omits those that are still
   * starting. The postmaster takes no locks in shared memory, and connections wait in its listen queue.
   */
  async holdPostmaster(): Promise<readonly ProcessIdentity[]> {
    await this.#guard.suspend([this.#postmaster]);
    const deadlineMs = performance.now() + suspendWithinMs;
    // Until then it may be in the middle of a fork.
    while (!isSuspended(this.#postmaster)) {
      if (performance.now() > deadlineMs)
        throw new Error(`could not suspend the postmaster (process ${this.#postmaster.pid})`);
      await delay(2);
    }
    return childrenOf(this.#postmaster);
  }

  /** Suspends every child that is neither PostgreSQL's own nor `spared`: sessions, and the workers of extensions. */
  async holdSessions(children: readonly ProcessIdentity[], spared: readonly ProcessIdentity[]): Promise<void> {
    this.#sessions = children.filter((child) => !spared.some((each) => isSame(each, child)) && !isAuxiliary(child));
    await this.#guard.suspend(this.#sessions);
    this.#limit = setTimeout(() => this.terminateSessions(), longestHoldMs).unref();
  }

  isComplete(): boolean {
    return isSuspended(this.#postmaster) && this.#sessions.every(mayBeHeld);
  }

  /** Frees their locks without letting them write: a backend handles SIGTERM before it starts another statement. */
  terminateSessions(): void {
    for (const session of this.#sessions.filter(mayBeHeld)) signal(session, 'SIGTERM');
    this.releaseSessions();
  }

  releaseSessions(): void {
    clearTimeout(this.#limit);
    // The postmaster would pass a reload on only after they have run the statement that is waiting.
    if (isPending(this.#postmaster, 'SIGHUP')) for (const session of this.#sessions) signal(session, 'SIGHUP');
    resume(this.#sessions);
    this.#sessions = [];
  }
}
