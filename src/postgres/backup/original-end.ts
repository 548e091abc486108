import { type Lsn, maxLsn, parseLsn } from '../../domain/lsn.ts';
import type { BackupStart } from '../files/backup-label.ts';
import { historyFileName, walFileName } from '../files/data-directory.ts';
import { switchesIn } from '../sql/timeline-history.ts';
import { parseFileHeader } from '../wal/wal-record.ts';
import type { Archive } from '../wal/archive.ts';

/**
 * How much WAL the original may have written, and consumers may have read, since the last archived file: under load,
 * archiving lags behind. A failover skips no more than that, either.
 */
const unarchivedBytes = 512n * 1024n * 1024n;
/** 2^20 files are 16 TiB. */
const mostDoublings = 20;
/** How many timelines in a row may be missing in the archive. A leader skips numbers that a member had used which was cut off. */
const mostMissingTimelines = 5;

export interface OriginalEnd {
  /** The end of the last archived file. */
  readonly archived: Lsn;
  /** An upper bound, with the WAL that may not have been archived. */
  readonly written: Lsn;
}

/**
 * How far the cluster that a backup came from has written, on any timeline: no consumer has read more. The archive is
 * asked, because a failover may have followed the backup, and the original may be gone. Null = the archive cannot tell.
 * `stopInBackup`: the end of the backup by its own files, in case the archive has not noted it.
 *
 * Retention deletes what no backup needs, and keeps all WAL since one of the backups. So if the file after this backup
 * is gone, there may be newer WAL anywhere, and only chance would find it.
 */
export async function endOfOriginal(
  archive: Archive,
  start: BackupStart,
  major: number,
  stopInBackup: () => Promise<Lsn | null>,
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
  let isKept = await goesOn(start.timeline);
  let end = await endOfTimeline(archive, start.timeline, start.lsn, segmentBytes);
  for (let timeline = start.timeline + 1, missing = 0; missing < mostMissingTimelines; timeline += 1) {
    const name = historyFileName(timeline);
    const history = (await archive.get(name)) ?? (await archive.get(name));
    const branch = history === null ? undefined : switchesIn(history.toString('utf8')).at(-1);
    missing = branch === undefined ? missing + 1 : 0;
    if (branch === undefined) continue;
    isKept ||= await goesOn(timeline);
    end = maxLsn(end, await endOfTimeline(archive, timeline, branch.lsn, segmentBytes));
  }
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
