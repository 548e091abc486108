import type { Clock } from '../../base/clock.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { type FetchedWal, timelineOfFile } from './copy-wal.ts';
import { type DataDirectory, walFileSuffix, walFileTimeline } from '../files/data-directory.ts';
import { nullWhenMissing } from '../files/durable-file.ts';
import { ownWal } from './own-wal.ts';
import { readWal } from './wal-pages.ts';

/** The WAL of one server, by position. */
export interface WalSource {
  readonly segmentBytes: number;
  /** Up to `length` bytes from one segment; empty if its file is missing. */
  read(lsn: Lsn, length: number): Promise<Buffer>;
}

/** The WAL in `pg_wal` that leads to its newest timeline, together with files that are about to be placed there. */
export async function walSource(
  directory: DataDirectory,
  segmentBytes: number,
  fetched: readonly FetchedWal[] = [],
): Promise<WalSource> {
  const { names, ...line } = await ownWal(directory);
  const newest = new Map(names.map((name) => [name.slice(8), walFileTimeline(name)]));
  return {
    segmentBytes,
    read: async (lsn, length) => {
      const offset = Number(lsn % BigInt(segmentBytes));
      const suffix = walFileSuffix(lsn, segmentBytes);
      const inMemory = fetched.find(({ name }) => name.endsWith(suffix));
      if (inMemory !== undefined) return inMemory.contents.subarray(offset, offset + length);
      // A backup without WAL has no history file until its first start.
      const ofFile =
        line.switches.length === 0 ? newest.get(suffix) : timelineOfFile(lsn - BigInt(offset), segmentBytes, line);
      const files = { folder: directory.wal, timeline: ofFile ?? line.timeline, segmentBytes };
      return (await readWal(files, lsn, length).catch(nullWhenMissing)) ?? Buffer.alloc(0);
    },
  };
}

const checkEveryMs = 2_000;

/** The same WAL for a read that may take minutes. `check` runs every two seconds, and ends the read by throwing. */
export function withPeriodicCheck(
  wal: WalSource,
  clock: Pick<Clock, 'monotonicMs'>,
  check: () => Promise<void>,
): WalSource {
  let checkedAtMs = clock.monotonicMs();
  return {
    segmentBytes: wal.segmentBytes,
    read: async (lsn, length) => {
      if (clock.monotonicMs() - checkedAtMs >= checkEveryMs) {
        await check();
        checkedAtMs = clock.monotonicMs();
      }
      return wal.read(lsn, length);
    },
  };
}
