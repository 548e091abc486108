import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { SkipWarning } from '../../domain/wal-skip.ts';
import type { Connection } from '../connection/client.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { pause } from '../control/pause.ts';
import { permanentLogicalSlots, recoveryProgress } from '../sql/promotion.ts';
import { passPositions } from '../wal/pass-positions.ts';
import { reserveForSkip } from '../wal/wal-reserve.ts';
import { type Barrier, raiseBarrier } from './barrier.ts';
import { forgetSkip, noteSkip } from './skip-window.ts';

export interface PromotionSteps {
  readonly directory: DataDirectory;
  readonly clock: Clock;
  /** A session on the standby. No other can be opened while the barrier is up. */
  readonly connection: Connection;
  /** The position that the WAL must pass before the first commit. */
  readonly beyond: Lsn;
  /** Resolves once the promotion has been requested, as by `pg_ctl promote -W`. */
  readonly request: () => Promise<unknown>;
  /** Runs just before the request if the barrier could not be raised. */
  readonly withoutBarrier?: () => Promise<void>;
  /** Runs after the skip, just before the barrier is lifted. */
  readonly beforeOpening?: () => Promise<void>;
  readonly warn: SkipWarning | undefined;
}

const pollMs = 5;
/** A promotion that makes no progress for this long may be waiting for the postmaster. */
const stalledMs = 30_000;
const backlogBytes = 16n * 2n ** 20n;
const backlogStalledMs = 1_000;

/** Promotes a standby behind the write barrier and skips its WAL. However this ends, the barrier is lifted. */
export async function promoteBeyond(steps: PromotionSteps, signal: AbortSignal): Promise<void> {
  const { directory, connection, beyond, clock } = steps;
  const attempt = <T>(what: string, work: Promise<T>): Promise<T | null> =>
    work.catch((error: unknown) => {
      signal.throwIfAborted();
      steps.warn?.(`could not ${what}: ${describeError(error)}`);
      return null;
    });
  const replayed = await replayBacklog(steps, signal);
  const slots = await connection.run(permanentLogicalSlots(), signal);
  await attempt('record the WAL skip', noteSkip(directory, { beyond, slots }));
  // Before the promotion, so that its checkpoint already has the setting.
  await attempt('raise wal_keep_size', reserveForSkip(connection, replayed, beyond, clock, signal));
  const barrier = await attempt('block writes', raiseBarrier(directory, connection, withTimeout(signal, stalledMs)));
  const stall = setTimeout(() => void barrier?.lift().catch(() => undefined), stalledMs);
  const onProgress = (): void => void stall.refresh();
  try {
    await requestPromotion(steps, barrier, signal);
    await untilPrimary(steps, barrier, onProgress, signal);
    await passPositions(connection, beyond, signal, onProgress);
    if (barrier?.isUp() === false) steps.warn?.('the write barrier ended before the WAL skip');
    await steps.beforeOpening?.();
  } finally {
    clearTimeout(stall);
    await barrier?.lift();
  }
}

async function requestPromotion(steps: PromotionSteps, barrier: Barrier | null, signal: AbortSignal): Promise<void> {
  try {
    if (barrier === null) await steps.withoutBarrier?.();
    signal.throwIfAborted();
    await steps.request();
  } catch (error) {
    // An interrupted request may still take effect.
    if (!signal.aborted) await forgetSkip(steps.directory);
    throw error;
  }
  barrier?.forwardPromotion();
}

/** Lets the standby serve readers while it replays a large backlog. Resolves to the replay position. */
async function replayBacklog({ connection, clock }: PromotionSteps, signal: AbortSignal): Promise<Lsn> {
  const first = await connection.run(recoveryProgress(), signal);
  let last = { lsn: first.replayed, atMs: clock.monotonicMs() };
  while (first.received - last.lsn > backlogBytes && clock.monotonicMs() - last.atMs < backlogStalledMs) {
    await pause(clock, pollMs, signal);
    const { replayed } = await connection.run(recoveryProgress(), signal);
    if (replayed > last.lsn) last = { lsn: replayed, atMs: clock.monotonicMs() };
  }
  return last.lsn;
}

async function untilPrimary(
  steps: PromotionSteps,
  barrier: Barrier | null,
  onProgress: () => void,
  signal: AbortSignal,
): Promise<void> {
  let last = 0n;
  for (;;) {
    const hasEnded = barrier?.isRecovering() === false;
    const { isStandby, replayed } = await steps.connection.run(recoveryProgress(), signal);
    if (!isStandby || replayed > last) onProgress();
    if (!isStandby) return;
    // A suspended postmaster does not notice this, and would leave the session open.
    if (hasEnded) throw new Error('the startup process has exited');
    last = replayed;
    await pause(steps.clock, pollMs, signal);
  }
}
