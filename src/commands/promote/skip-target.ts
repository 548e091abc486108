import { describeError } from '../../base/errors.ts';
import { sizeText } from '../../base/size.ts';
import { type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { defaultWalSegmentBytes, furthestOf, type ServerLook } from '../../domain/server.ts';
import type { ReadBound, SkipTarget } from '../../domain/skip-target.ts';
import { leastAheadBytes, mostAheadBytes } from '../../domain/wal-skip.ts';
import { dueAtPromotion, extensionAtPromotion } from '../../slots/view/positions.ts';
import { furthestSkip, skipLimitedBecause, withinFreeSpace } from '../../slots/view/wal-limit.ts';
import { freshLook, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { UsageError } from '../failure.ts';

/** `due`: the position to pass if the standby gets no further; null = none. */
interface Estimate {
  readonly due: Lsn | null;
  readonly bound: ReadBound | undefined;
}

/** How far `promote` skips; null = no skip is needed or possible. `given`: the value of `--beyond`. */
export async function skipTarget(
  readView: () => Promise<View>,
  look: ServerLook,
  given: Lsn | null,
  warn: (text: string) => void,
  signal: AbortSignal,
): Promise<SkipTarget | null> {
  if (given === null && logicalSlots(look).length === 0) return null;
  const end = furthestOf(look) ?? 0n;
  const { due, bound } = await readView()
    .then(publishedEstimate)
    .catch((error: unknown): Estimate => {
      signal.throwIfAborted();
      if (given !== null) return { due: null, bound: undefined };
      warn(
        `the consumers' positions are unknown (${describeError(error)}); skipping ${sizeText(Number(mostAheadBytes))} of WAL`,
      );
      return { due: end + mostAheadBytes, bound: assumedBound(look, end, mostAheadBytes) };
    });
  const beyond = maxKnownLsn(end, due, given);
  if (beyond <= end) return null;
  const extension = { bound: bound ?? assumedBound(look, beyond, leastAheadBytes), atMost: furthestSkip(look) };
  const why: Reason | null = look.privileges.switchWal
    ? skipLimitedBecause(look, beyond)
    : { code: 'no_privilege_to_pass' };
  if (why === null) return { beyond, extension };
  const obstacle = sentenceOf(why);
  if (beyond === given) throw new UsageError(`the server cannot skip to --beyond: ${obstacle}`);
  const shortened = withinFreeSpace(look, beyond);
  if (why.code === 'skip_exceeds_disk' && shortened > end) {
    warn(
      `only ${sizeText(shortened - end)} of WAL are skipped, so consumers that are further ahead will miss changes: ${obstacle}`,
    );
    return { beyond: shortened, extension };
  }
  warn(`no WAL is skipped, so consumers that are ahead will miss changes: ${obstacle}`);
  return null;
}

function publishedEstimate(view: View): Estimate {
  if (view.memory.lastStatus === null) throw new Error('no primary has published a status');
  if (freshLook(view.local) === null) throw new Error('the server did not answer');
  return { due: dueAtPromotion(view), bound: extensionAtPromotion(view)?.bound };
}

/** Without a published ceiling: a standby that gets past `read` skips the margin from there. */
function assumedBound({ timeline, settings }: ServerLook, read: Lsn, marginBytes: bigint): ReadBound {
  const segmentBytes = BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
  return { read, isCeiling: true, timeline, marginBytes, segmentBytes, earlier: [], own: 0n };
}
