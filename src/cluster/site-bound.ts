import type { Status } from '../domain/cluster.ts';
import { type Lsn, maxLsn } from '../domain/lsn.ts';

const mebibyte = 1024 * 1024;
/** The rate before a silence says nothing about a batch job that starts during it. */
const assumedBytesPerSecond = 32 * mebibyte;
/** Skipped WAL takes time and disk space. For more, the operator runs `promote-cluster --beyond`. */
const maxAssumedBytes = 1_024 * mebibyte;

/**
 * An estimate of how far the other site's consumers have read, which grows while that site is silent. Null = its slots are
 * not followed. `heardAtWallMs`: an answer that may be newer than the published one.
 */
export function boundOfSite({ optime, extras }: Status, nowWallMs: number, heardAtWallMs = 0): Lsn | null {
  if (extras?.remote === undefined || extras.ceiling === null) return null;
  const { end, atWallMs, isDemoted } = extras.remote;
  const silentMs = isDemoted ? 0 : Math.max(0, nowWallMs - Math.max(atWallMs, heardAtWallMs));
  const bytes = Math.min(maxAssumedBytes, Math.ceil((silentMs / 1_000) * assumedBytesPerSecond));
  return maxLsn(extras.ceiling, maxLsn(end, optime) + BigInt(bytes));
}
