import type { Status } from '../../domain/cluster.ts';
import { maxLsn } from '../../domain/lsn.ts';
import { mostAheadBytes } from '../../domain/wal-skip.ts';
import { lockedOutAfterMs, lockedOutMs } from '../../turn/health.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { outrunBecause } from '../view/former-primary.ts';

/**
 * The next `status` of a leader whose primary refuses its agent; null = no change. Clients keep writing and consumers keep
 * reading, and the next leader relies on the position and the ceiling (S9.4). The write rate is unknown, so the ceiling gets
 * the largest margin.
 */
export function lockedOutStatus(view: View): Status | null {
  const segment = view.local.health.probe?.walSegment;
  const key = view.consul.keys?.status;
  if (segment === undefined || key?.value == null || key.problem !== null) return null;
  if (lockedOutMs(view) < lockedOutAfterMs || (refusalOf(view) ?? outrunBecause(view)) !== null) return null;
  if (mandateOf(view.self).holdsLease && leadingTerm(view) === null) return null;
  const { optime, extras } = key.value;
  if (segment.start <= optime && segment.end <= (extras?.ceiling ?? segment.end)) return null;
  return {
    ...key.value,
    optime: maxLsn(optime, segment.start),
    extras:
      extras?.ceiling == null ? extras : { ...extras, ceiling: maxLsn(extras.ceiling, segment.end + mostAheadBytes) },
  };
}
