import { type Lsn, maxLsn, parseLsn } from '../../../domain/lsn.ts';
import type { Archive } from '../../../manage/postgres/wal/archive.ts';
import type { BackupStart } from '../../../postgres/files/backup-label.ts';
import { historyFileName, walFileName } from '../../../postgres/files/data-directory.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import { parseFileHeader } from '../../../postgres/wal/wal-record.ts';

/**
 * How much WAL the original may have written, and consumers may have read, since the last archived file: under load,
 * archiving lags behind. A failover skips no more than that, either.
 */
const unarchivedBytes = 512n * 1024n * 1024n;
/** 2^20 files are 16 TiB. */
const mostDoublings = 20;
/** How many numbers in a row may be missing in the archive, because leaders have skipped them. */
const mostMissingTimelines = 10;
/** The likeliest numbers are asked for twice, because the archive may fail for a moment. */
const askedTwice = 5;
/** The limit where a promotion is known to have happened. One number is skipped for each term that Consul lists. */
const mostSkippedTimelines = 201;

/** A timeline in the archive: where it begins, and the end of its last archived file. */
export interface ArchivedTimeline {
  readonly timeline: number;
  readonly from: Lsn;
  readonly end: Lsn;
}

export interface ArchivedTimelines {
  /** Oldest first, beginning with the backup's. */
  readonly found: readonly ArchivedTimeline[];
  /** The numbers between them that have no history file. PostgreSQL does not look beyond the first of these. */
  readonly missing: readonly number[];
  /** The newest one has ended in a promotion whose timeline was not found. */
  readonly lacksSuccessor: boolean;
}

/** The timelines from that of a backup on, also beyond numbers that the archive lacks. */
export async function archivedTimelines(
  archive: Archive,
  start: Pick<BackupStart, 'timeline' | 'lsn'>,
  segmentBytes: number,
): Promise<ArchivedTimelines> {
  const timelineFrom = async (timeline: number, from: Lsn): Promise<ArchivedTimeline> => ({
    timeline,
    from,
    end: await endOfTimeline(archive, timeline, from, segmentBytes),
  });
  // A promoted server archives the last file of the timeline that it left under this name.
  const hasEnded = async ({ timeline, end }: ArchivedTimeline): Promise<boolean> => {
    const has = async (lsn: Lsn): Promise<boolean> =>
      (await archive.get(`${walFileName(timeline, lsn, segmentBytes)}.partial`))?.length === segmentBytes;
    return (await has(end)) || has(end - 1n);
  };
  let newest = await timelineFrom(start.timeline, start.lsn);
  const found = [newest];
  const missing: number[] = [];
  let isKnownToEnd = false;
  for (let timeline = start.timeline + 1; timeline - newest.timeline <= mostSkippedTimelines; timeline += 1) {
    const distance = timeline - newest.timeline;
    if (distance === mostMissingTimelines + 2) {
      isKnownToEnd = await hasEnded(newest);
      if (!isKnownToEnd) break;
    }
    const name = historyFileName(timeline);
    const history = (await archive.get(name)) ?? (distance <= askedTwice ? await archive.get(name) : null);
    const branch = switchesIn(history?.toString('utf8') ?? '').at(-1);
    if (history === null) missing.push(timeline);
    if (branch === undefined) continue;
    newest = await timelineFrom(timeline, branch.lsn);
    found.push(newest);
    isKnownToEnd = false;
  }
  return { found, missing: missing.filter((timeline) => timeline < newest.timeline), lacksSuccessor: isKnownToEnd };
}

export interface OriginalEnd {
  /** The end of the last archived file. */
  readonly archived: Lsn;
  /** An upper bound, with the WAL that may not have been archived. */
  readonly written: Lsn;
}

/**
 * How far the cluster that a backup came from has written, on any timeline: no consumer has read more. The archive is
 * asked, because a failover may have followed the backup, and the original may be gone. Null = the archive cannot tell.
 * `stopInBackup`: the end of the backup by its own files, in case the archive has not noted it. `timelines`: null = not
 * searched yet.
 *
 * Retention deletes what no backup needs, and keeps all WAL since one of the backups. So if the file after this backup
 * is gone, there may be newer WAL anywhere, and only chance would find it.
 */
export async function endOfOriginal(
  archive: Archive,
  start: BackupStart,
  major: number,
  stopInBackup: () => Promise<Lsn | null>,
  timelines: ArchivedTimelines | null = null,
): Promise<OriginalEnd | null> {
  const first = await archive.get(start.file);
  const firstLsn = (segmentBytes: number): Lsn => start.lsn - (start.lsn % BigInt(segmentBytes));
  // WAL files have 1 MiB to 1 GiB; the file itself says how much.
  const segmentBytes = first?.length ?? 0;
  if (first === null || segmentBytes === 0) return null;
  if (parseFileHeader(first, firstLsn(segmentBytes), major)?.segmentBytes !== segmentBytes) return null;
  const stop = (await stopOfBackup(archive, start, segmentBytes)) ?? (await stopInBackup());
  if (stop === null) return null;
  const next = ((stop - 1n) / BigInt(segmentBytes) + 1n) * BigInt(segmentBytes);
  const goesOn = async (timeline: number): Promise<boolean> =>
    (await archive.get(walFileName(timeline, next, segmentBytes)))?.length === segmentBytes;
  const { found } = timelines ?? (await archivedTimelines(archive, start, segmentBytes));
  const end = found.map((timeline) => timeline.end).reduce(maxLsn);
  let isKept = false;
  for (const { timeline } of found) isKept ||= await goesOn(timeline);
  if (!isKept || (await archive.get(start.file)) === null) return null;
  return { archived: end, written: end + maxLsn(unarchivedBytes, 2n * BigInt(segmentBytes)) };
}

/** Found by the file that a primary archives at the end of a backup; null = there is none. */
async function stopOfBackup(archive: Archive, { file, lsn }: BackupStart, segmentBytes: number): Promise<Lsn | null> {
  const offset = (lsn % BigInt(segmentBytes)).toString(16).toUpperCase().padStart(8, '0');
  const text = (await archive.get(`${file}.${offset}.backup`))?.toString('latin1') ?? '';
  return parseLsn(/^STOP WAL LOCATION: (\S+)/m.exec(text)?.[1] ?? '') ?? null;
}

/** The end of the last archived file of a timeline. The search begins far ahead, because a file in between may be missing. */
async function endOfTimeline(archive: Archive, timeline: number, from: Lsn, segmentBytes: number): Promise<Lsn> {
  const segment = BigInt(segmentBytes);
  const start = from - (from % segment);
  // A web server may answer with a page that says that the file does not exist.
  const has = async (number: number): Promise<boolean> =>
    (await archive.get(walFileName(timeline, start + BigInt(number) * segment, segmentBytes)))?.length === segmentBytes;
  let doublings = mostDoublings;
  while (doublings >= 0 && !(await has(2 ** doublings))) doublings -= 1;
  let [there, missing] = doublings < 0 ? [0, 1] : [2 ** doublings, 2 ** (doublings + 1)];
  while (missing - there > 1) {
    const middle = Math.floor((there + missing) / 2);
    if (await has(middle)) there = middle;
    else missing = middle;
  }
  const end = start + BigInt(there + 1) * segment;
  // The archive may have failed to answer for a moment, which looked like its end.
  return (await has(there + 1)) ? endOfTimeline(archive, timeline, end, segmentBytes) : end;
}
