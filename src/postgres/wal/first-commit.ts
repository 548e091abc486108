import type { Lsn } from '../../domain/lsn.ts';
import type { SkipWindow, TimelineRange } from '../../domain/wal-skip.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { timelineOfFile } from './copy-wal.ts';
import { historyOf } from './timeline-history.ts';
import { readWal, type TimelineFiles } from './wal-pages.ts';
import { type RecordKind, recordsBetween } from './wal-scan.ts';
import type { WalSource } from './wal-source.ts';

const resources = { transaction: 1, logicalMessage: 21 } as const;
/** COMMIT, PREPARE, COMMIT PREPARED and ROLLBACK PREPARED: consumers with `two_phase` receive all four. */
const deliveredInfos: readonly number[] = [0x00, 0x10, 0x30, 0x40];

/** COMMIT and COMMIT PREPARED. */
export const isCommit: RecordKind = (resource, info) =>
  resource === resources.transaction && [0x00, 0x30].includes(info & 0x70);

const delivered: RecordKind = (resource, info) =>
  resource === resources.logicalMessage || (resource === resources.transaction && deliveredInfos.includes(info & 0x70));

/**
 * The first record in `[from, to)` at which logical decoding would deliver something; null = there is none. A record must
 * begin at `from`. Throws if the WAL cannot be read up to `to`.
 */
export function firstCommit(files: TimelineFiles, from: Lsn, to: Lsn): Promise<Lsn | null> {
  return firstIn({ segmentBytes: files.segmentBytes, read: (at, length) => readWal(files, at, length) }, from, to);
}

/** Whether the history of this timeline has such a record in the range. Never throws: WAL that cannot be read is `unknown`. */
export async function commitsIn(
  directory: DataDirectory,
  { timeline, segmentBytes, from, to }: TimelineRange,
): Promise<SkipWindow['commits']> {
  try {
    const line = { timeline, switches: await historyOf(directory, timeline) };
    const read: WalSource['read'] = (at, length) => {
      const ofFile = timelineOfFile(at - (at % BigInt(segmentBytes)), segmentBytes, line);
      return readWal({ folder: directory.wal, timeline: ofFile, segmentBytes }, at, length);
    };
    return (await firstIn({ segmentBytes, read }, from, to)) === null ? 'none' : 'some';
  } catch {
    return 'unknown';
  }
}

async function firstIn(wal: WalSource, from: Lsn, until: Lsn): Promise<Lsn | null> {
  for await (const { lsn } of recordsBetween(wal, { from, until }, delivered)) return lsn;
  return null;
}
