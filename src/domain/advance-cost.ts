// What it costs to advance a copy. PostgreSQL reads all WAL from the slot's restart position to the target, however small the step
// is (FACTS 2).

import { type Lsn, maxLsn } from './lsn.ts';

/** About what one core reads from the page cache. */
export const readBytesPerSecond = 2e9;

/** The WAL that one advance reads. A slot that reserves no WAL reads none. */
export function advanceBytes(restartLsn: Lsn | null, target: Lsn): bigint {
  return restartLsn === null ? 0n : maxLsn(0n, target - restartLsn);
}

/** For how long after a promotion an advance may keep a slot from its consumer. */
export const catchUpMs = 4_000;

/** What a server is expected to read in that time, while its clients return. */
const catchUpBytes = 4n * 1024n ** 3n;

/** The advances that fit into the catch-up after a promotion, cheapest first. The consumers of the others get changes again. */
export function withinCatchUp<Advance extends { readonly bytes: bigint }>(
  advances: readonly Advance[],
): readonly Advance[] {
  const cheapestFirst = advances.toSorted((a, b) => Number(a.bytes - b.bytes));
  const fitting: Advance[] = [];
  let total = 0n;
  for (const advance of cheapestFirst) {
    total += advance.bytes;
    if (total > catchUpBytes) break;
    fitting.push(advance);
  }
  return fitting;
}
