import { type Lsn, maxKnownLsn } from '../../../domain/lsn.ts';
import { contentsOf, isRestorePoint, restorePointBytes, restorePointNameAt } from '../../../postgres/wal/wal-record.ts';
import { lastText } from '../../../slots/postgres/backup/restore-points.ts';
import { decodeSlotBackup, type SlotBackup } from '../../../slots/postgres/backup/slot-backup.ts';
import type { RestoredWal } from './restored-wal.ts';

interface FoundNames {
  readonly names: readonly string[];
  /** The first bytes of the file's records: a record of the file before it may end there. */
  readonly head: Uint8Array;
}

/**
 * A running agent notes the slots again after at most this much WAL (`againBytes` in `note-pace.ts`, and what is
 * written until its next look).
 */
const silentBytes = 512n * 1024n * 1024n;

export interface LastNote {
  readonly note: SlotBackup;
  /** False = slots that were made later may be missing. */
  readonly isCurrent: boolean;
}

/**
 * The last note of the slots: in the WAL before the end of the data, or else in the backup's file. That file may be
 * old, for example on a standby, where no agent writes it. `from`: where the backup began. Null = there is no note.
 */
export async function lastNote(
  wal: Pick<RestoredWal, 'end' | 'segmentBytes' | 'read'>,
  from: Lsn,
  inBackup: SlotBackup | null,
  major: number,
): Promise<LastNote | null> {
  const { end } = wal;
  const segment = BigInt(wal.segmentBytes);
  const oldest = maxKnownLsn(from - silentBytes, inBackup?.lsn);
  let names: readonly string[] = [];
  let next: Uint8Array = new Uint8Array();
  let inWal: SlotBackup | null = null;
  let isRead = true;
  for (let start = end - (end % segment); start + segment > oldest && start >= 0n; start -= segment) {
    const bytes = await wal.read(start);
    const found = bytes === null ? null : restorePointsIn(bytes, start, major, end, next);
    isRead = found !== null;
    if (found === null) break;
    names = [...found.names, ...names];
    next = found.head;
    inWal = lastText(names, decodeSlotBackup);
    if (inWal !== null) break;
  }
  const note = inWal === null || (inBackup !== null && inBackup.lsn > inWal.lsn) ? inBackup : inWal;
  return note === null ? null : { note, isCurrent: isRead && note.inWal && end - note.lsn <= silentBytes };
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
