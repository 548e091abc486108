import type { Lsn } from '../../../domain/lsn.ts';
import { contentsOf, isRestorePoint, restorePointBytes, restorePointNameAt } from '../../../postgres/wal/wal-record.ts';

export interface FoundNames {
  readonly names: readonly string[];
  /** The first bytes of the file's records: a record of the file before it may end there. */
  readonly head: Uint8Array;
}

/**
 * The names of slotkeeper's restore points in a WAL file that begins at `start`, in their order, up to `end` (null = all). `next`:
 * the `head` of the file after it. Null = it is not the file of that position.
 */
export function restorePointsIn(
  file: Buffer,
  start: Lsn,
  major: number,
  end: Lsn | null,
  next: Uint8Array,
): FoundNames | null {
  const contents = contentsOf(file, start, major);
  if (contents === null) return null;
  const { bytes, lsnAt } = contents;
  const all = Buffer.concat([bytes, next]);
  const names: string[] = [];
  for (let at = all.indexOf('slotkeeper:'); at !== -1; at = all.indexOf('slotkeeper:', at + 1)) {
    const record = all.subarray(at - restorePointNameAt, at - restorePointNameAt + restorePointBytes);
    if (at < restorePointNameAt || at - restorePointNameAt >= bytes.length || !isRestorePoint(record)) continue;
    if (end !== null && lsnAt(at - restorePointNameAt) >= end) break;
    const name = record.subarray(restorePointNameAt);
    names.push(name.subarray(0, name.indexOf(0)).toString('latin1'));
  }
  return { names, head: bytes.subarray(0, restorePointBytes) };
}
