import type { Clock } from '../../../base/clock.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { ownBackends } from '../../../postgres/connection/own-sessions.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { endReplayBlockers, replayBlockers } from '../sql/end-replay-conflicts.ts';
import { recoveryProgress } from '../sql/promotion.ts';

/** A promotion that takes less costs no further connection, and no session. */
const graceMs = 1_000;
const checkEveryMs = 200;

interface Watched {
  readonly clock: Clock;
  readonly connect: (signal: AbortSignal) => Promise<Connection>;
}

/**
 * Runs `promote`, and meanwhile ends the sessions that block replay. A promotion first replays all received WAL, and waits for
 * conflicting queries as long as `max_standby_streaming_delay` allows, while no server accepts writes. Lowering that setting
 * would not help, because the startup process reads no configuration during the wait.
 */
export async function withoutReplayConflicts<Result>(server: Watched, promote: () => Promise<Result>): Promise<Result> {
  const over = new AbortController();
  void watchReplay(server, over.signal);
  try {
    return await promote();
  } finally {
    over.abort();
  }
}

async function watchReplay(server: Watched, signal: AbortSignal): Promise<void> {
  for (;;) {
    await pause(server.clock, graceMs, signal);
    if (signal.aborted) return;
    // A login fails behind the write barrier, which ends such sessions itself. The promotion reports every other failure.
    await endConflicts(server, signal).catch(() => undefined);
  }
}

/** Runs until the signal is aborted or the connection fails. */
async function endConflicts(server: Watched, signal: AbortSignal): Promise<never> {
  const connection = await server.connect(signal);
  try {
    let last: Lsn | null = null;
    for (;;) {
      const { replayed } = await connection.run(recoveryProgress(), signal);
      if (replayed === last)
        await connection.run(endReplayBlockers(await connection.run(replayBlockers(ownBackends()), signal)), signal);
      last = replayed;
      await pause(server.clock, checkEveryMs, signal);
    }
  } finally {
    await connection.close();
  }
}

const pollMs = 5;
const largeBacklogBytes = 16n * 2n ** 20n;
/** How long replay stands still before the cause is looked for, before sessions are terminated, and before the wait ends. */
const stillMs = { noticed: 20, blocked: 100, hopeless: 1_000 };

/**
 * Lets the standby replay what it has received while its sessions still run: a suspended query never ends, so it would
 * conflict with more. Terminates those that block replay. Resolves to the replay position.
 */
export async function replayBacklog(connection: Connection, clock: Clock, signal: AbortSignal): Promise<Lsn> {
  const { received, replayed: first } = await connection.run(recoveryProgress(), signal);
  let last = { lsn: first, atMs: clock.monotonicMs() };
  while (last.lsn < received) {
    await pause(clock, pollMs, signal);
    const { replayed } = await connection.run(recoveryProgress(), signal);
    if (replayed > last.lsn) last = { lsn: replayed, atMs: clock.monotonicMs() };
    const sinceMs = clock.monotonicMs() - last.atMs;
    if (sinceMs >= stillMs.hopeless) break;
    if (sinceMs < stillMs.noticed) continue;
    // Without the privileges for either statement, the conflict is left to the promotion.
    const blockers = await connection.run(replayBlockers(ownBackends()), signal).catch(() => []);
    // The rest may be an incomplete record.
    if (blockers.length === 0 && received - last.lsn <= largeBacklogBytes) break;
    if (blockers.length > 0 && sinceMs >= stillMs.blocked)
      await connection.run(endReplayBlockers(blockers), signal).catch(() => undefined);
  }
  return last.lsn;
}
