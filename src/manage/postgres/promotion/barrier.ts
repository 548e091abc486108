// The write barrier: nothing may commit between a promotion and the end of the WAL skip (S9.1).
//
// A promoted server accepts writes at once, also from sessions that were open on the standby. PostgreSQL has no read-only state
// that outlasts a promotion, and the obvious substitutes fail:
//
// - `default_transaction_read_only` is only a default, a synchronous wait follows the commit record, `pg_hba.conf` stops neither
//   sessions nor workers, and a standby grants no lock that blocks writers.
// - Clients would lose terminated sessions, although those survive a promotion by Patroni. And a terminated parallel query waits
//   for the postmaster.
// - `pre_auth_delay`, or a pipe among the configuration files, could hold new connections, even for a postmaster that is process
//   1. But they would keep doing so after the command was killed.
// - No SQL writes WAL during recovery, so the skip cannot come first. A private start costs two restarts, and WAL of our own
//   making would reach every standby and archive.
//
// So the barrier suspends the postmaster and its sessions with SIGSTOP. That includes logical replication connections, which can
// run SQL, parallel workers, and extensions' workers that run during recovery. A suspended postmaster starts no autovacuum and
// no other worker. Physical replication and the auxiliary processes keep running, because they cannot commit. So do the sessions
// of the promoting process, and Patroni's if it promotes. With `slotkeeper promote`, the agent's are suspended like any other,
// whatever their `application_name`. The promotion is signaled to the startup process directly.
//
// A guard process sends the signals, and resumes everything when its owner ends or falls silent (`suspension.ts`). So the
// barrier cannot outlast its owner, but it can end early, which is why the WAL is checked afterwards.
//
// Recovery may wait for a suspended process, for a lock or a buffer pin. Instead of a list of safe moments there is one rule:
// when recovery stands still for 200 ms, the startup process is suspended for a moment and the sessions run. The server remains
// a standby meanwhile, so they cannot write. If that does not help, the postmaster runs too, which a parallel query needs in
// order to end. `writer-hold.ts` keeps one side suspended at all times. Only a session that blocks replay, and so the promotion
// itself, is terminated.
//
// Linux does not suspend a postmaster that is process 1. That case is reported, and an init process fixes it.

import type { Clock } from '../../../base/clock.ts';
import type { SkipWarning } from '../../../domain/wal-skip.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { ownBackends } from '../../../postgres/connection/own-sessions.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { pause } from '../../../postgres/control/pause.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import { type Guard, resume, startGuard } from '../../../postgres/promotion/suspension.ts';
import { stoppedWrappers } from '../../../postgres/promotion/wrappers.ts';
import { bounded } from '../../../process/bounded.ts';
import { childrenOf, commandLineOf, isAlive, type ProcessIdentity, usageOf } from '../../../process/process-table.ts';
import { signal as send, untilGone } from '../../../process/signals.ts';
import { replayBlockers } from '../sql/end-replay-conflicts.ts';
import { backendPid, sparedSessions } from '../sql/promotion.ts';
import { isInRecovery } from '../sql/recovery-state.ts';
import { watchedSession } from './blocked-session.ts';
import { isAuxiliary, WriterHold } from './writer-hold.ts';

export interface Standby {
  readonly directory: DataDirectory;
  readonly clock: Clock;
  /** A session on the standby. No other can be opened while the barrier is up. */
  readonly connection: Connection;
  /** Whether Patroni may be the one that promotes. */
  readonly hasPatroni?: boolean;
  readonly warn?: SkipWarning | undefined;
}

/** While it is up, no client or background worker can run anything on the server once recovery has ended. */
export interface Barrier {
  /** The caller's session, for use behind the barrier: suspended sessions that block it are terminated. */
  readonly connection: Connection;
  /** Tells the startup process about the file `promote`, as the postmaster would. */
  readonly forwardPromotion: () => void;
  /**
   * To be polled during recovery, which has stood still for `stillMs`. `attempt` counts from 1 at each replay position.
   * Resolves to whether it has acted.
   */
  readonly unblockRecovery: (stillMs: number, attempt: number, signal: AbortSignal) => Promise<boolean>;
  readonly isUp: () => boolean;
  /** False once the startup process has ended, with or without success. */
  readonly isRecovering: () => boolean;
  /** May be called repeatedly. */
  readonly lift: () => Promise<void>;
}

interface Raised {
  readonly clock: Clock;
  readonly connection: Connection;
  readonly guard: Guard;
  readonly hold: WriterHold;
  readonly postmaster: ProcessIdentity;
  readonly startup: ProcessIdentity;
  readonly spared: readonly ProcessIdentity[];
}

const startupTitle = /^postgres: (.*: )?startup( +(recovering|waiting)\b.*)?$/;
const blockedMs = 200;
const answerMs = 500;
const shortestRunMs = 50;
const longestRunMs = 1_000;

/** The postmaster of the directory. Throws unless `connection` is a session of that very server. */
export async function postmasterOf(
  directory: DataDirectory,
  connection: Connection,
  signal: AbortSignal,
): Promise<ProcessIdentity> {
  const { postmaster } = await findServer(directory.root);
  const own = await connection.run(backendPid(), signal);
  if (postmaster !== null && childrenOf(postmaster).some(({ pid }) => pid === own)) return postmaster;
  throw new Error(`the server's processes were not found on ${directory.root}`);
}

/** Suspends the postmaster of a standby and its sessions. If this throws, they are running. */
export async function raiseBarrier(standby: Standby, signal: AbortSignal): Promise<Barrier> {
  const { directory, clock, hasPatroni = false } = standby;
  const postmaster = await postmasterOf(directory, standby.connection, signal);
  const backend = await standby.connection.run(backendPid(), signal);
  const guard = await startGuard(directory, postmaster);
  const hold = new WriterHold(guard, postmaster);
  let isLifted = false;
  const lift = async (): Promise<void> => {
    const isFirst = !isLifted;
    isLifted = true;
    try {
      hold.releaseSessions();
    } finally {
      const stopped = await guard.end();
      if (isFirst && stopped.length > 0) standby.warn?.(stoppedWrappers(stopped));
    }
  };
  try {
    const children = await hold.holdPostmaster();
    const startup = children.find((child) => startupTitle.test(commandLineOf(child.pid)) && isAuxiliary(child));
    if (startup === undefined) throw new Error('the startup process was not found');
    const pids = await standby.connection.run(sparedSessions(ownBackends(), hasPatroni), signal);
    const spared = children.filter(({ pid }) => pids.has(pid));
    await hold.holdSessions(children, spared);
    const connection = watchedSession(standby.connection, { backend, postmaster }, () => hold.terminateSessions());
    const raised = { clock, connection, guard, hold, postmaster, startup, spared };
    return {
      connection,
      forwardPromotion: () => void send(startup, 'SIGUSR2'),
      unblockRecovery: async (stillMs, attempt, limit) => {
        if (isLifted) return false;
        // The promotion continues, and `isUp` reports the failure.
        return unblockRecovery(raised, stillMs, attempt, limit).catch(() => lift().then(() => false));
      },
      isUp: () => !isLifted && hold.isComplete(),
      isRecovering: () => isAlive(startup),
      lift,
    };
  } catch (error) {
    await lift();
    throw error;
  }
}

/**
 * Recovery can wait for a suspended process in many ways: for a query in conflict, a lightweight lock, a signal that every
 * backend must acknowledge, a parallel worker that only the postmaster can reap, or a command that connects. One remedy
 * serves for all. The startup process is suspended instead, so that the server remains a standby while the others run.
 */
async function unblockRecovery(
  raised: Raised,
  stillMs: number,
  attempt: number,
  signal: AbortSignal,
): Promise<boolean> {
  const { clock, connection, guard, hold, postmaster, startup, spared } = raised;
  if (stillMs < blockedMs || usageOf(startup.pid)?.state !== 'S') return false;
  // A `restore_command` or `recovery_end_command` is more often slow than blocked.
  const commands = childrenOf(startup);
  if (commands.length > 0 && stillMs < longestRunMs) return false;
  // The suspended startup process may hold a lock that a statement needs, so none is awaited for long.
  let asked: Promise<unknown> = Promise.resolve();
  const ask = async <Result>(statement: Statement<Result>): Promise<Result | null> => {
    const asking = connection.run(statement, signal);
    asked = asking.catch(() => undefined);
    const answer = await bounded(answerMs, asking);
    return answer.kind === 'done' ? answer.value : null;
  };
  try {
    await guard.suspend([startup]);
    if ((await ask(isInRecovery())) !== true) return true;
    // At first without the postmaster, because new sessions could cause one new conflict after another.
    const isOpen = attempt > 1 || commands.length > 0;
    hold.releaseSessions();
    if (isOpen) resume([postmaster]);
    await pause(clock, shortestRunMs, signal);
    const pids = await ask(replayBlockers(ownBackends()));
    const blockers = childrenOf(postmaster).filter(({ pid }) => pids?.includes(pid));
    for (const blocker of blockers) send(blocker, 'SIGTERM');
    await untilGone([...blockers, ...commands], clock, isOpen ? longestRunMs : shortestRunMs);
    await hold.holdSessions(await hold.holdPostmaster(), spared);
    return true;
  } finally {
    resume([startup]);
    await asked;
  }
}
