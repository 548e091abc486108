import { describeError } from '../../../base/errors.ts';
import { withTimeout } from '../../../base/with-timeout.ts';
import { type Lsn, minLsn } from '../../../domain/lsn.ts';
import { beyondAtBranch, type BranchPoint, isSufficient, type SkipTarget } from '../../../domain/skip-target.ts';
import type { SkipWarning } from '../../../domain/wal-skip.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { forgetSkip, noteSkip } from '../../../postgres/promotion/skip-window.ts';
import { currentTimeline } from '../../../postgres/sql/skip-segment.ts';
import { passPositions } from '../../../postgres/wal/pass-positions.ts';
import { historyOf } from '../../../postgres/wal/timeline-history.ts';
import { prepareSkip } from '../../../postgres/wal/wal-reserve.ts';
import { permanentLogicalSlots, recoveryProgress } from '../sql/promotion.ts';
import { type Barrier, raiseBarrier, type Standby } from './barrier.ts';
import { replayBacklog } from './replay-conflicts.ts';

export interface PromotionSteps extends Standby {
  readonly target: SkipTarget;
  /** Resolves once the promotion has been requested, as by `pg_ctl promote -W`. */
  readonly request: (connection: Connection) => Promise<unknown>;
  /** Runs just before the request if the barrier could not be raised. */
  readonly withoutBarrier?: () => Promise<void>;
  /** Runs after the skip past `beyond`, just before the barrier is lifted. */
  readonly beforeOpening?: (beyond: Lsn) => Promise<void>;
  readonly warn: SkipWarning | undefined;
}

export interface Skipped {
  /** Null = the skip was omitted. */
  readonly beyond: Lsn | null;
  /** False = consumers may have read further. */
  readonly isSufficient: boolean;
}

const pollMs = 5;
/** A promotion that makes no progress for this long continues without the barrier. */
const stalledMs = 30_000;

/** Promotes a standby behind the write barrier and skips its WAL. However this ends, the barrier is lifted. */
export async function promoteBeyond(steps: PromotionSteps, signal: AbortSignal): Promise<Skipped> {
  const { directory, connection, target, clock } = steps;
  const attempt = <T>(what: string, work: Promise<T>): Promise<T | null> =>
    work.catch((error: unknown) => {
      signal.throwIfAborted();
      steps.warn?.(`could not ${what}: ${describeError(error)}`);
      return null;
    });
  const replayed = await replayBacklog(connection, clock, signal);
  const slots = await connection.run(permanentLogicalSlots(), signal);
  await attempt('record the WAL skip', noteSkip(directory, { ...target, slots }));
  // Before the promotion, so that its checkpoint already has the setting. An extended skip covers a whole margin.
  const bound = target.extension?.bound;
  const from = bound === undefined ? replayed : minLsn(replayed, bound.read - bound.marginBytes);
  const obstacle = await attempt(
    'prepare the WAL skip',
    prepareSkip(connection, { end: from, beyond: target.beyond, clock, warn: steps.warn }, signal),
  );
  const barrier = await attempt('block writes', raiseBarrier(steps, withTimeout(signal, stalledMs)));
  const stall = setTimeout(() => void barrier?.lift().catch(() => undefined), stalledMs);
  const onProgress = (): void => void stall.refresh();
  const behind = { ...steps, connection: barrier?.connection ?? connection };
  try {
    await requestPromotion(behind, barrier, signal);
    await untilPrimary(behind, barrier, onProgress, signal);
    const branch = await attempt('find where the new timeline begins', branchPoint(behind, signal));
    const beyond = branch === null ? target.beyond : beyondAtBranch(target, branch);
    if (obstacle === null) await passPositions(behind.connection, beyond, signal, onProgress);
    else steps.warn?.(`no WAL is skipped: ${obstacle}`);
    if (barrier?.isUp() === false) steps.warn?.('the write barrier ended before the WAL skip');
    await steps.beforeOpening?.(beyond);
    return {
      beyond: obstacle === null ? beyond : null,
      isSufficient: obstacle === null && branch !== null && isSufficient(target, branch),
    };
  } finally {
    clearTimeout(stall);
    await barrier?.lift();
  }
}

async function branchPoint({ directory, connection }: Standby, signal: AbortSignal): Promise<BranchPoint> {
  const branch = (await historyOf(directory, await connection.run(currentTimeline(), signal))).at(-1);
  if (branch === undefined) throw new Error('its history file is missing');
  return branch;
}

async function requestPromotion(steps: PromotionSteps, barrier: Barrier | null, signal: AbortSignal): Promise<void> {
  try {
    if (barrier === null) await steps.withoutBarrier?.();
    signal.throwIfAborted();
    await steps.request(steps.connection);
  } catch (error) {
    // An interrupted request may still take effect.
    if (!signal.aborted) await forgetSkip(steps.directory);
    throw error;
  }
  barrier?.forwardPromotion();
}

async function untilPrimary(
  steps: PromotionSteps,
  barrier: Barrier | null,
  onProgress: () => void,
  signal: AbortSignal,
): Promise<void> {
  const { connection, clock } = steps;
  let still = { lsn: -1n, sinceMs: 0, attempt: 1 };
  for (;;) {
    const hasEnded = barrier?.isRecovering() === false;
    const { isStandby, replayed } = await connection.run(recoveryProgress(), signal);
    if (!isStandby || replayed > still.lsn) onProgress();
    if (!isStandby) return;
    // A suspended postmaster does not notice this, and would leave the session open.
    if (hasEnded) throw new Error('the startup process has exited');
    if (replayed > still.lsn) still = { lsn: replayed, sinceMs: clock.monotonicMs(), attempt: 1 };
    if (await barrier?.unblockRecovery(clock.monotonicMs() - still.sinceMs, still.attempt, signal))
      still = { lsn: replayed, sinceMs: clock.monotonicMs(), attempt: still.attempt + 1 };
    await pause(clock, pollMs, signal);
  }
}
