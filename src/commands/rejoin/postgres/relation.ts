// Whether the local WAL is a part of the primary's history.
//
// The timelines say where the primary left ours. That alone misleads in two ways. A standby often holds the first half of a record
// beyond that point, which nothing has used. And two promotions can yield the same timeline, with different contents. So whole
// records decide, and the last page that both servers should share is compared.

import type { ControlData } from '../../../domain/disk.ts';
import { isPast, type Lsn, maxKnownLsn, minLsn } from '../../../domain/lsn.ts';
import { endOfTimeline } from '../../../domain/timeline-end.ts';
import { timelineOf } from '../../../manage/postgres/data/inspect.ts';
import { forkBetween, misleadingHistory } from '../../../manage/postgres/rebuild/misleading-history.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { unless } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { backupStart } from '../../../postgres/files/backup-label.ts';
import { type DataDirectory, walFileName } from '../../../postgres/files/data-directory.ts';
import { readWal, walEnd } from '../../../postgres/sql/read-wal.ts';
import { timelineOfFile } from '../../../postgres/wal/copy-wal.ts';
import { isCommit } from '../../../postgres/wal/first-commit.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { knownHistoryOf } from '../../../postgres/wal/timeline-history.ts';
import { recordHeaderBytes } from '../../../postgres/wal/wal-record.ts';
import { type RecordKind, recordsBetween, UnreadableWal } from '../../../postgres/wal/wal-scan.ts';
import { type WalSource, walSource } from '../../../postgres/wal/wal-source.ts';
import { walReach, writtenEnd } from '../../../postgres/wal/written-end.ts';
import type { Relation } from '../choose-step.ts';
import type { Primary } from './primary.ts';

export interface OwnData {
  readonly directory: DataDirectory;
  readonly control: ControlData;
  /** Null = the server is stopped, or does not answer. */
  readonly replayed: Lsn | null;
  readonly hasArchive: boolean;
}

export async function relationTo(
  primary: Primary,
  connection: Connection,
  own: OwnData,
  signal: AbortSignal,
): Promise<Relation> {
  const { directory, control } = own;
  const timeline = await ownTimeline(own, primary);
  const line = { timeline, switches: await knownHistoryOf(directory, timeline) };
  const wal = await walSource(directory, primary.segmentBytes);
  const fork = forkBetween(line, primary);
  const used = await usedEnd(own, timeline);
  const shared = minLsn(used, fork ?? used);
  // Read last, because a running standby may be receiving WAL.
  const primaryEnd = (await connection.run(walEnd(), signal)).lsn;
  if (primaryEnd === null) throw new Error(`${primary.name} is no longer a primary`);
  const page = shared > primaryEnd ? 'different' : await comparePage(primary, connection, wal, shared, signal);
  if (page === 'different') {
    const obstacle = `its WAL differs from the primary's on the same timeline, which pg_rewind cannot undo`;
    return { kind: 'diverged', discarded: { from: null, commits: null }, obstacle };
  }
  const isOnAncestor = primary.switches.some((end) => end.timeline === timeline);
  const reach = maxKnownLsn(used, await walReach(directory.wal, timeline));
  const next = minLsn(reach, fork ?? reach);
  const isLeftBehind = !own.hasArchive && (await isRemoved(primary, connection, next, primaryEnd, signal));
  if (fork !== null && (!isOnAncestor || used > fork || (await hasRecord(wal, fork, reach, signal)))) {
    const commits = await countCommits(wal, { from: fork, until: reach, used }, primary.pageBytes, signal);
    const ofWal = isLeftBehind ? 'the primary has removed WAL that it would need after a rewind' : null;
    const obstacle = rewindObstacle(control, timeline, primary) ?? misleadingHistory(line, primary) ?? ofWal;
    return { kind: 'diverged', discarded: { from: fork, commits }, obstacle };
  }
  if (fork === null && page === 'unknown' && wasPrimary(control)) {
    const obstacle = `the WAL that could show otherwise is gone: both servers have been primaries on timeline ${timeline}`;
    return { kind: 'diverged', discarded: { from: null, commits: null }, obstacle };
  }
  return { kind: isLeftBehind ? 'left_behind' : 'follows' };
}

/**
 * Whether rewound data needs WAL that neither server has. Its recovery begins where the last common checkpoint began, and
 * pg_rewind deletes the files before that checkpoint's record unless the primary has them too.
 */
export async function lacksWalAfterRewind(
  primary: Primary,
  connection: Connection,
  directory: DataDirectory,
  signal: AbortSignal,
): Promise<boolean> {
  const start = await backupStart(directory);
  const primaryEnd = (await connection.run(walEnd(), signal)).lsn;
  if (start === null || primaryEnd === null) return false;
  const wal = await walSource(directory, primary.segmentBytes);
  for (let at = start.lsn; at < primaryEnd; at += BigInt(primary.segmentBytes)) {
    const isHere = (await wal.read(at, 1)).length > 0;
    if (!isHere) return (await readOnPrimary(primary, connection, at, 1, signal)) === null;
  }
  return false;
}

/** A standby can hold files of the primary's timeline although it has replayed an earlier one past its end. */
async function ownTimeline({ directory, control }: OwnData, primary: Primary): Promise<number> {
  const replayed = timelineOf(control);
  const end = endOfTimeline(primary.switches, replayed);
  if (end !== null && isPast(control.minRecoveryEndLsn, end)) return replayed;
  return Math.max((await ownWal(directory)).timeline, replayed);
}

function wasPrimary({ state }: ControlData): boolean {
  return state !== 'in archive recovery' && state !== 'shut down in recovery';
}

/** The data may contain the changes up to here. The last page of a standby's WAL can end in old bytes, so it does not count. */
async function usedEnd({ directory, control, replayed }: OwnData, timeline: number): Promise<Lsn> {
  const written = wasPrimary(control) ? await writtenEnd(directory.wal, timeline) : null;
  const checkpointEnd = control.checkpointLsn + BigInt(recordHeaderBytes);
  return maxKnownLsn(checkpointEnd, written, replayed, control.minRecoveryEndLsn);
}

function rewindObstacle({ isRewindable }: ControlData, timeline: number, primary: Primary): string | null {
  if (timeline > primary.timeline)
    return `it is on a later timeline than ${primary.name}, so it may have the cluster's latest commits`;
  return isRewindable ? null : 'pg_rewind needs wal_log_hints or data checksums';
}

/** Compares the page that ends at `end`, as far as that. */
async function comparePage(
  primary: Primary,
  connection: Connection,
  wal: WalSource,
  end: Lsn,
  signal: AbortSignal,
): Promise<'same' | 'different' | 'unknown'> {
  const last = end - 1n;
  const start = last - (last % BigInt(primary.pageBytes));
  const length = Number(end - start);
  const ours = await wal.read(start, length);
  const theirs = await readOnPrimary(primary, connection, start, length, signal);
  if (theirs === null || ours.length < length) return 'unknown';
  return ours.equals(theirs) ? 'same' : 'different';
}

/** After a WAL switch only the next file is needed, so the server is left behind only if that is gone too. */
async function isRemoved(
  primary: Primary,
  connection: Connection,
  lsn: Lsn,
  end: Lsn,
  signal: AbortSignal,
): Promise<boolean> {
  for (const at of [lsn, lsn + BigInt(primary.segmentBytes)])
    if (at > end || (await readOnPrimary(primary, connection, at, 1, signal)) !== null) return false;
  return true;
}

/** Null = the primary has removed that file. */
function readOnPrimary(
  primary: Primary,
  connection: Connection,
  lsn: Lsn,
  length: number,
  signal: AbortSignal,
): Promise<Buffer | null> {
  const { segmentBytes } = primary;
  const offset = lsn % BigInt(segmentBytes);
  const name = walFileName(timelineOfFile(lsn - offset, segmentBytes, primary), lsn, segmentBytes);
  return connection.run(readWal(name, Number(offset), length), signal).catch(unless(sqlstate.undefinedFile, null));
}

const anyRecord: RecordKind = () => true;

async function hasRecord(wal: WalSource, from: Lsn, until: Lsn, signal: AbortSignal): Promise<boolean> {
  try {
    return (await recordsBetween(wal, { from, until }, anyRecord, signal).next()).done !== true;
  } catch (error) {
    if (error instanceof UnreadableWal) return false;
    throw error;
  }
}

/** The scan ends at the first invalid record. Null = that is before the end of what the server has used. */
async function countCommits(
  wal: WalSource,
  range: Readonly<Record<'from' | 'until' | 'used', Lsn>>,
  pageBytes: number,
  signal: AbortSignal,
): Promise<number | null> {
  const records = recordsBetween(wal, range, isCommit, signal);
  let commits = 0;
  try {
    while ((await records.next()).done !== true) commits += 1;
  } catch (error) {
    if (!(error instanceof UnreadableWal)) throw error;
    if (error.lsn + BigInt(pageBytes) < range.used) return null;
  }
  return commits;
}
