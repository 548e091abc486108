import type { Connection } from '../../../postgres/connection/client.ts';
import { childrenOf, type ProcessIdentity, type ProcessUsage, usageOf } from '../../../process/process-table.ts';

const checkEveryMs = 100;
/** Counted, not timed, so that a machine that stalls as a whole blocks nobody. */
const blockedAfterChecks = 20;

/**
 * The same session, but `onBlocked` is called when a statement has waited for another process for two seconds.
 * There is no second session to ask: whatever blocks this one might block that, too.
 */
export function watchedSession(
  connection: Connection,
  { backend, postmaster }: { readonly backend: number; readonly postmaster: ProcessIdentity },
  onBlocked: () => void,
): Connection {
  return {
    ...connection,
    run: (statement, signal) => {
      let last: ProcessUsage | null = null;
      let checks = 0;
      const watch = setInterval(() => {
        const now = usageOf(backend);
        if (last === null || now?.writtenBytes !== last.writtenBytes) checks = 0;
        else if (isWaiting(last, now) && !waitsForDisk(postmaster) && ++checks === blockedAfterChecks) onBlocked();
        last = now;
      }, checkEveryMs);
      return connection.run(statement, signal).finally(() => clearInterval(watch));
    },
  };
}

/** Whether it sleeps or spins. A wait for the disk or for a processor does not count. */
function isWaiting(last: ProcessUsage, now: ProcessUsage): boolean {
  return now.state === 'S' || (now.state === 'R' && now.cpuTicks > last.cpuTicks);
}

/** The checkpointer holds locks while it syncs, so a slow disk blocks the session as a suspended process would. */
function waitsForDisk(postmaster: ProcessIdentity): boolean {
  return childrenOf(postmaster).some(({ pid }) => usageOf(pid)?.state === 'D');
}
