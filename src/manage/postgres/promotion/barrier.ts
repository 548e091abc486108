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

/**
 * Suspends the postmaster of a standby and its sessions (S9.1). No setting or lock can do this:
 * `default_transaction_read_only` is only a default, and a standby grants no lock that blocks writers. If this throws,
 * they are running.
 */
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
