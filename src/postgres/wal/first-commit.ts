import type { Lsn } from '../../domain/lsn.ts';
import { readWal, type TimelineFiles } from './wal-pages.ts';
import { type RecordKind, recordsBetween } from './wal-scan.ts';
import type { WalSource } from './wal-source.ts';

const resources = { transaction: 1, logicalMessage: 21 } as const;
/** COMMIT, PREPARE, COMMIT PREPARED and ROLLBACK PREPARED: consumers with `two_phase` receive all four. */
const deliveredInfos: readonly number[] = [0x00, 0x10, 0x30, 0x40];

const delivered: RecordKind = (resource, info) =>
  resource === resources.logicalMessage || (resource === resources.transaction && deliveredInfos.includes(info & 0x70));

/**
 * The first record in `[from, to)` at which logical decoding would deliver something; null = there is none. A record must
 * begin at `from`. Throws if the WAL cannot be read up to `to`.
 */
export async function firstCommit(files: TimelineFiles, from: Lsn, to: Lsn): Promise<Lsn | null> {
  const wal: WalSource = { segmentBytes: files.segmentBytes, read: (at, length) => readWal(files, at, length) };
  for await (const { lsn } of recordsBetween(wal, { from, until: to }, delivered)) return lsn;
  return null;
}
