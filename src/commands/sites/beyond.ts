import { sizeText } from '../../base/size.ts';
import { currentStatus } from '../../cluster/members.ts';
import { boundOfSite } from '../../cluster/site-bound.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { formatLsn, type Lsn, maxKnownLsn, parseLsn } from '../../domain/lsn.ts';
import { maxRequestedSkipBytes, type SlotRequests } from '../../domain/slot-requests.ts';
import { UsageError } from '../failure.ts';

/** The value of `promote-cluster --beyond`: a position, or a distance from the end of this cluster's WAL. */
export type Beyond = { readonly lsn: Lsn } | { readonly bytes: bigint };

/** Throws UsageError. */
export function parseBeyond(text: string): Beyond {
  const lsn = parseLsn(text);
  if (lsn !== undefined) return { lsn };
  const [, count, unit] = /^\+?([0-9]{1,9}) ?([MG])i?B$/i.exec(text) ?? [];
  if (count === undefined)
    throw new UsageError(
      `--beyond takes a WAL position such as 16/B374D848, or a size such as 500MB or 4GB, not ${JSON.stringify(text)}`,
    );
  return { bytes: BigInt(count) << (unit?.toUpperCase() === 'G' ? 30n : 20n) };
}

/** The request for the leader. Throws when the position is implausibly far away. */
export function beyondRequest(keys: ClusterKeys, beyond: Beyond): NonNullable<SlotRequests['beyond']> {
  const status = currentStatus(keys);
  if (status?.extras == null)
    throw new Error('--beyond needs the position of the leader, which has not published it yet; try again');
  const lsn = 'lsn' in beyond ? beyond.lsn : status.optime + beyond.bytes;
  if (lsn - status.optime > maxRequestedSkipBytes)
    throw new UsageError(
      `--beyond is ${sizeText(lsn - status.optime)} past the end of this cluster's WAL (${formatLsn(status.optime)}); ` +
        `at most ${sizeText(maxRequestedSkipBytes)} can be skipped`,
    );
  return { timeline: status.extras.timeline, lsn };
}

/** What the promotion will skip, for the operator; empty when there is nothing to decide. */
export function skipNotice(keys: ClusterKeys, requested: Lsn | null, nowWallMs: number): readonly string[] {
  const status = currentStatus(keys);
  if (status === null || (requested === null && status.extras?.remote?.isDemoted === true)) return [];
  const target = maxKnownLsn(status.optime, requested, boundOfSite(status, nowWallMs));
  if (target <= status.optime) return [];
  const skip = `Before it accepts writes, this cluster skips about ${sizeText(target - status.optime)} of WAL, which needs that much disk space on every member.`;
  const advice =
    'That is an estimate: a consumer that has read further at the other site will miss changes. Use --beyond to give the highest position of any consumer.';
  return requested === null ? [skip, advice] : [skip];
}
