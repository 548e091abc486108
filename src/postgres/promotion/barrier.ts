import { childrenOf, commandLineOf, isAlive, type ProcessIdentity } from '../../process/process-table.ts';
import { signal as send } from '../../process/signals.ts';
import type { Connection } from '../connection/client.ts';
import { findServer, harmlessChild } from '../files/server-processes.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { backendPid, sparedProcesses } from '../sql/promotion.ts';
import { isSuspended, suspend } from './suspension.ts';

/** While it is up, no client or newly started background worker can run anything on the server. */
export interface Barrier {
  /** Tells the startup process about the file `promote`, as the postmaster would. */
  readonly forwardPromotion: () => void;
  readonly isUp: () => boolean;
  /** False once the startup process has ended, with or without success. */
  readonly isRecovering: () => boolean;
  /** May be called repeatedly. */
  readonly lift: () => Promise<void>;
}

const startupTitle = /^postgres: (.*: )?startup( +(recovering|waiting)\b.*)?$/;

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
 * Suspends the postmaster of a standby and terminates its client sessions (S9.1). No setting or lock can do this:
 * `default_transaction_read_only` is only a default, and a standby grants no lock that blocks writers. If this throws,
 * the postmaster is running.
 */
export async function raiseBarrier(
  directory: DataDirectory,
  connection: Connection,
  signal: AbortSignal,
): Promise<Barrier> {
  const postmaster = await postmasterOf(directory, connection, signal);
  const lift = await suspend(directory, postmaster);
  try {
    // From the process table, because pg_stat_activity omits sessions that are still authenticating.
    const children = childrenOf(postmaster);
    const spared = await connection.run(sparedProcesses(), signal);
    const startup = children.find(({ pid }) => spared.has(pid) && startupTitle.test(commandLineOf(pid)));
    if (startup === undefined) throw new Error('the startup process was not found');
    // There is no need to wait: a backend handles SIGTERM before it starts another statement.
    for (const child of children)
      if (!spared.has(child.pid) && !harmlessChild.test(commandLineOf(child.pid))) send(child, 'SIGTERM');
    return {
      forwardPromotion: () => void send(startup, 'SIGUSR2'),
      isUp: () => isSuspended(postmaster),
      isRecovering: () => isAlive(startup),
      lift,
    };
  } catch (error) {
    await lift();
    throw error;
  }
}
