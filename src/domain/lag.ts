import type { Status } from './cluster.ts';
import { type Lsn, maxLsn, minLsn } from './lsn.ts';

/** How many bytes of changes lie between the position and `end`, by default the last position that the leader has published. */
export function lagBehind(status: Status | null, position: Lsn, end: Lsn = status?.optime ?? 0n): bigint {
  const between = (from: Lsn, to: Lsn): bigint => maxLsn(0n, minLsn(to, end) - maxLsn(from, position));
  const skipped = status?.extras?.skipped ?? [];
  return skipped.reduce((lag, { from, to }) => lag - between(from, to), between(position, end));
}
