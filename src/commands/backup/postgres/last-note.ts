import { type Lsn, maxLsn } from '../../../domain/lsn.ts';
import { lastText } from '../../../slots/postgres/backup/restore-points.ts';
import { decodeSlotBackup, type SlotBackup } from '../../../slots/postgres/backup/slot-backup.ts';
import type { RestoredWal } from './restored-wal.ts';
import { restorePointsIn } from './wal-restore-points.ts';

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
  const oldest = maxLsn(inBackup?.lsn ?? 0n, from - silentBytes);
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
