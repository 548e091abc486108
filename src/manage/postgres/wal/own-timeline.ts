import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { WalLine } from '../../../domain/lead.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, historyFileName, walFileName } from '../../../postgres/files/data-directory.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import { timelineOfFile } from '../../../postgres/wal/copy-wal.ts';
import { earlierTimelines, type HistoryFile } from './earlier-timelines.ts';

/** A server's timeline above 1, and what a restore from an earlier timeline needs to reach it. */
export interface OwnTimeline extends WalLine {
  readonly name: string;
  readonly bytes: Buffer;
  /** Newest first. */
  readonly earlier: readonly HistoryFile[];
}

export async function ownTimeline(directory: DataDirectory, timeline: number): Promise<OwnTimeline> {
  const name = historyFileName(timeline);
  const bytes = await readFile(join(directory.wal, name));
  const earlier = await earlierTimelines(directory, timeline, bytes);
  return { timeline, name, bytes, earlier, switches: switchesIn(bytes.toString()) };
}

export interface WalFile {
  readonly name: string;
  readonly start: Lsn;
  readonly timeline: number;
}

/** The complete WAL files of the line before the one that contains `lsn`, newest first. */
export function* filesBefore(line: WalLine, lsn: Lsn, segmentBytes: number): Generator<WalFile> {
  const segment = BigInt(segmentBytes);
  for (let start = lsn - (lsn % segment) - segment; start > 0n; start -= segment) {
    const timeline = timelineOfFile(start, segmentBytes, line);
    yield { name: walFileName(timeline, start, segmentBytes), start, timeline };
  }
}

/** Whether the server's archiver has yet to archive the file. */
export async function isWaiting({ wal }: DataDirectory, name: string): Promise<boolean> {
  return (await stat(join(wal, 'archive_status', `${name}.ready`)).catch(() => null)) !== null;
}
