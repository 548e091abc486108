import { minLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../domain/server.ts';
import { reserveWithSkip, type WalReserve } from '../../domain/wal-skip.ts';
import { remotePrimaryAnswer } from '../../turn/lead-facts.ts';
import type { View } from '../../turn/view.ts';

/** After a long silence most of the distance is written WAL, which the operator's limit is meant to bound. */
const mostSkippedBytes = 2n ** 30n;

/**
 * The reserve that the members of a standby cluster need for a failover at the other site (S9.11). The skip lies between that
 * site's last position on the old timeline and its first on the new one. Its own reserve is no guide, because it may have no limit.
 */
export function remoteReserve({ memory }: View, look: ServerLook): WalReserve | undefined {
  const { remote, walReserve: published } = memory.lastStatus?.extras ?? {};
  const answer = remotePrimaryAnswer(memory)?.slots;
  if (answer === undefined || remote?.timeline == null) return published;
  if (answer.timeline <= remote.timeline) {
    if (published === undefined) return undefined;
    const isStillNeeded = answer.logical.some(({ restartLsn }) => restartLsn !== null && restartLsn < published.until);
    return isStillNeeded ? published : undefined;
  }
  const segmentBytes = look.settings.walSegmentBytes ?? defaultWalSegmentBytes;
  const bytes = minLsn(answer.end - remote.end, mostSkippedBytes);
  // `remote` keeps the old timeline until this server has reached the new one.
  const isReservedAlready = published !== undefined && published.until > remote.end;
  if (bytes < segmentBytes || isReservedAlready) return published;
  return reserveWithSkip(published, answer.end - bytes, answer.end, segmentBytes);
}
