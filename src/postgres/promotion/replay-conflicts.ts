import type { Lsn } from '../../domain/lsn.ts';
import { connectLocally } from '../conf/own-server.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { pause } from '../control/pause.ts';
import { endReplayConflicts } from '../sql/end-replay-conflicts.ts';
import { recoveryProgress } from '../sql/promotion.ts';

/** A promotion that takes less costs no further connection, and no session. */
const graceMs = 1_000;
const checkEveryMs = 200;

/**
 * Runs `promote`, and meanwhile ends the sessions that block replay. A promotion first replays all received WAL, and waits for
 * conflicting queries as long as `max_standby_streaming_delay` allows, while no server accepts writes. Lowering that setting
 * would not help, because the startup process reads no configuration during the wait.
 */
export async function withoutReplayConflicts(
  work: Pick<ManagedContext, 'settings'>,
  promote: () => Promise<void>,
): Promise<void> {
  const over = new AbortController();
  void watchReplay(work, over.signal);
  try {
    await promote();
  } finally {
    over.abort();
  }
}

async function watchReplay(work: Pick<ManagedContext, 'settings'>, signal: AbortSignal): Promise<void> {
  for (;;) {
    await pause(work.settings.clock, graceMs, signal);
    if (signal.aborted) return;
    // A login fails behind the write barrier, which ends all sessions itself. The promotion reports every other failure.
    await endConflicts(work, signal).catch(() => undefined);
  }
}

/** Runs until the signal is aborted or the connection fails. */
async function endConflicts(work: Pick<ManagedContext, 'settings'>, signal: AbortSignal): Promise<never> {
  const connection = await connectLocally(work, signal);
  try {
    let last: Lsn | null = null;
    for (;;) {
      const { replayed } = await connection.run(recoveryProgress(), signal);
      if (replayed === last) await connection.run(endReplayConflicts(), signal);
      last = replayed;
      await pause(work.settings.clock, checkEveryMs, signal);
    }
  } finally {
    await connection.close();
  }
}
