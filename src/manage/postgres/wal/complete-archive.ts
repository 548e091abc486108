import { readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { describeForeignTimeline } from '../../../domain/foreign-timeline.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import {
  historyFileName,
  ownershipOf,
  postmasterPid,
  walFileTimeline,
} from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import { hasBeenStandby } from '../../../postgres/files/recovery-signal.ts';
import { reloadConfiguration } from '../../../postgres/sql/alter-system.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { isFileOf } from '../../../postgres/wal/wal-record.ts';
import { connectLocally, majorOf } from '../conf/own-server.ts';
import { type ArchiveAccess, withArchive } from './archive-access.ts';
import { type ArchiveCommands, archiveCommands } from './archive-commands.ts';
import { archivedForeignTimeline } from './archive-holes.ts';
import { filesBefore, isWaiting, ownTimeline, type OwnTimeline, type WalFile } from './own-timeline.ts';

/*
 * A restore counts timelines up from the backup's, and silently stops at the first without a history file, or at the
 * first missing WAL file. PostgreSQL archives only what it wrote itself. So a primary's agent adds the history files of
 * skipped numbers, and what earlier primaries did not get to archive.
 */

const fileMs = 60_000;
/** Some tools return a file only a while after they have accepted it. */
const visibleMs = 20_000;
/** A `restore_command` that fails for longer probably reads another archive, as that of a restored cluster's original. */
const unreadMs = 300_000;
const offeredMs = 10_000;
/** The ends of so many timelines are checked, because each check fetches a whole WAL file. */
const recentTimelines = 3;
/** The usual commands with which archiving is suspended without a restart. */
const discardsWal = /^\s*((\/usr)?(\/bin\/)?true|:|exit 0|cd \.)\s*$/;

/**
 * Returns a function that completes the archive up to the timeline of a primary, and throws if it cannot, or if the archive
 * has a newer timeline. It waits until the server has archived its own history file, unless `waits` is false.
 */
export function archiveCompleter(): (work: ManagedContext, waits: boolean, signal: AbortSignal) => Promise<void> {
  /** So that retries do not archive the same files again and again. */
  let unchecked: { readonly of: string; readonly why: string | null } | null = null;
  /** Since when `restore_command` has failed to return the server's own history file. */
  let unread: { readonly of: string; readonly sinceMs: number } | null = null;
  /** A retry must look at this file again, although the archive now has the files after it. */
  let truncated: WalFile | null = null;

  /** The run of the server for which the archive is complete. Later calls only look for a newer timeline. */
  let completed: string | null = null;

  /** Resolves to false if it would have had to wait. */
  const fillHoles = async (
    work: ManagedContext,
    { timeline, newest, configured }: { timeline: number; newest: string; configured: ArchiveCommands },
    waits: boolean,
    signal: AbortSignal,
  ): Promise<boolean> => {
    const { directory } = work.place;
    const { clock } = work.settings;
    let commands = configured;
    // A placeholder must never be the newest timeline that a server finds: no restore or standby would start.
    if (await isWaiting(directory, historyFileName(timeline))) {
      if (!waits) return false;
      await until(async () => !(await isWaiting(directory, historyFileName(timeline))), Infinity, clock, signal);
      commands = await archiveCommands(work, signal);
    }
    const own = await ownTimeline(directory, timeline);
    const complete = async (access: ArchiveAccess): Promise<void> => {
      const archive = commands.hasLibrary ? { ...access, put: throughArchiver(work, signal) } : access;
      const of = JSON.stringify([timeline, commands]);
      let stored = await archive.get(own.name);
      if (stored === null && commands.restore === '') {
        if (unchecked?.of !== of)
          unchecked = { of, why: await addUnchecked(commands.hasLibrary ? null : archive, own) };
        if (unchecked.why !== null) throw new Error(unchecked.why);
        return;
      }
      if (stored === null && unread?.of !== of) {
        unread = { of, sinceMs: clock.monotonicMs() };
        // Archiving may have been set up after this timeline began.
        await archive.put(own.name, own.bytes);
        await until(async () => (await archive.get(own.name)) !== null, waits ? visibleMs : 0, clock, signal);
        stored = await archive.get(own.name);
      }
      if (stored === null) {
        const isRecent = clock.monotonicMs() - (unread?.sinceMs ?? 0) < unreadMs;
        const why = skippedIn(own) ?? (isRecent ? `restore_command does not return ${own.name} yet` : null);
        if (why !== null) throw new Error(why);
        return;
      }
      if (!stored.equals(own.bytes))
        throw new Error(`${own.name} in the archive differs from this server's; another cluster may archive there`);
      await addHistories(archive, own);
      // With `always`, the server has archived what it received as a standby.
      if (commands.mode !== 'on') return;
      const { size: segmentBytes } = await stat(join(directory.wal, newest));
      const ends = own.switches.slice(-recentTimelines).map(({ lsn }) => lsn);
      if (truncated !== null && truncated.timeline < timeline) ends.push(truncated.start + BigInt(segmentBytes));
      truncated = await addWal(work, archive, own, { ends, segmentBytes });
      if (truncated !== null)
        throw new Error(
          `${truncated.name} is truncated in the archive, so a restore fails there; delete it there. ` +
            'The agent then archives its own copy if pg_wal still has it; otherwise take a new backup',
        );
    };
    await withArchive(work, { commands, fileMs }, complete, signal);
    return true;
  };

  return async (work, waits, signal) => {
    const { directory } = work.place;
    const newest = (await ownWal(directory)).names.at(-1) ?? '1';
    const timeline = walFileTimeline(newest);
    if (await hasBeenStandby(directory.root)) return;
    const configured = await archiveCommands(work, signal).catch((error: unknown) => {
      // An invalid configuration is a problem of its own, and timeline 1 has no holes.
      if (timeline > 1 || signal.aborted) throw error;
      return null;
    });
    if (configured === null || configured.mode === 'off') return;
    const run = JSON.stringify([timeline, await postmasterPid(directory), configured]);
    const mayHaveHoles = timeline > 1 && completed !== run && !discardsWal.test(configured.archive);
    if (mayHaveHoles && (await fillHoles(work, { timeline, newest, configured }, waits, signal))) completed = run;
    const foreign = await archivedForeignTimeline(work, configured, { timeline, replayed: null }, signal);
    if (foreign !== null) throw new Error(describeForeignTimeline(foreign));
  };
}

/** Newest first, and no further after a failure, so that each placeholder has a successor. */
async function addHistories(archive: ArchiveAccess, own: OwnTimeline): Promise<void> {
  for (const { name, bytes } of own.earlier)
    if ((await archived(archive, own, name)) === null) await add(archive, name, bytes);
}

/** Some tools overwrite history files, so an archive that fails for a moment must not look as if it lacked one. */
async function archived(archive: ArchiveAccess, own: OwnTimeline, name: string): Promise<Buffer | null> {
  const bytes = await archive.get(name);
  if (bytes !== null) return bytes;
  if ((await archive.get(own.name)) === null) throw new Error(`restore_command no longer returns ${own.name}`);
  return archive.get(name);
}

async function add(archive: ArchiveAccess, name: string, bytes: Buffer): Promise<void> {
  const error = await archive.put(name, bytes);
  // A former primary may have archived it meanwhile.
  if (error !== null && (await archive.get(name)) === null)
    throw new Error(`a restore would stop at ${name}, which could not be archived: ${error}`);
}

/**
 * For an archive that cannot be read. A real history file can be archived again without harm. A placeholder could overwrite
 * a real file, unless the command refuses every file that it already has. A refusal cannot be told from a failure here.
 * Resolves to why a hole may remain; null = no reason is known. `archive` is null if a refusal would block the server's archiver.
 */
async function addUnchecked(archive: ArchiveAccess | null, own: OwnTimeline): Promise<string | null> {
  if (archive === null) return skippedIn(own);
  const mayOverwrite = skippedIn(own) !== null && (await archive.put(own.name, own.bytes)) === null;
  for (const { name, bytes, isPlaceholder } of own.earlier)
    if (!isPlaceholder || !mayOverwrite) await archive.put(name, bytes);
  return mayOverwrite ? skippedIn(own) : null;
}

function skippedIn({ earlier, name }: OwnTimeline): string | null {
  const skipped = earlier.find(({ isPlaceholder }) => isPlaceholder);
  return skipped === undefined
    ? null
    : `timeline ${skipped.timeline} was skipped, and a restore stops there if the archive lacks ${skipped.name}; ` +
        `adding it requires a restore_command that returns ${name}`;
}

/**
 * Adds the WAL that this server received as a standby and still has. From each of `ends` it goes back to the last complete
 * file in the archive. Resolves to a file that is truncated there; null = none.
 */
async function addWal(
  work: ManagedContext,
  archive: ArchiveAccess,
  own: OwnTimeline,
  { ends, segmentBytes }: { readonly ends: readonly Lsn[]; readonly segmentBytes: number },
): Promise<WalFile | null> {
  const { directory } = work.place;
  const isHere = async (name: string): Promise<boolean> =>
    (await stat(join(directory.wal, name)).catch(nullWhenMissing)) !== null;
  const seen = new Set<string>();
  const missing: WalFile[] = [];
  let truncated: WalFile | null = null;
  for (const end of ends.toSorted((a, b) => Number(b - a))) {
    for (const file of filesBefore(own, end, segmentBytes)) {
      if (seen.has(file.name)) break;
      seen.add(file.name);
      if (await isWaiting(directory, file.name)) continue;
      const bytes = await archived(archive, own, file.name);
      if (bytes !== null && bytes.length < segmentBytes) truncated = file;
      else if (bytes === null && (await isHere(file.name))) missing.unshift(file);
      else break;
    }
  }
  const origin = { systemIdentifier: await systemIdentifierIn(directory), major: await majorOf(work) };
  // Oldest first, so that an interrupted run leaves the end missing, where the next one looks.
  for (const { name, start, timeline } of missing) {
    const bytes = await readFile(join(directory.wal, name)).catch(nullWhenMissing);
    // PostgreSQL renames a file before it overwrites it.
    if (bytes !== null && (await isHere(name)) && isFileOf(bytes, start, { ...origin, timeline }))
      await add(archive, name, bytes);
  }
  return truncated;
}

/** Offers a file to the server's archiver, which tries no other file while one fails. So the offer is withdrawn after a while. */
function throughArchiver(work: ManagedContext, signal: AbortSignal): ArchiveAccess['put'] {
  const { directory } = work.place;
  const { clock } = work.settings;
  return async (name, bytes) => {
    const owner = await ownershipOf(directory);
    const status = join(directory.wal, 'archive_status', name);
    if (name.endsWith('.history')) await replaceFile(join(directory.wal, name), bytes, owner);
    await replaceFile(`${status}.done`, '', owner);
    await rename(`${status}.done`, `${status}.ready`);
    try {
      // Wakes the archiver.
      const connection = await connectLocally(work, signal);
      await connection.run(reloadConfiguration(), signal).finally(() => connection.close());
      const isTaken = await until(async () => !(await isWaiting(directory, name)), offeredMs, clock, signal);
      return isTaken ? null : `archive_library did not take it within ${offeredMs / 1_000} s`;
    } finally {
      await rename(`${status}.ready`, `${status}.done`).catch(nullWhenMissing);
    }
  };
}

/** Resolves to whether the condition came true in time. */
async function until(
  isTrue: () => Promise<boolean>,
  limitMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  const endMs = clock.monotonicMs() + limitMs;
  for (let pauseMs = 50; !(await isTrue()); pauseMs = Math.min(2 * pauseMs, 1_000)) {
    if (clock.monotonicMs() >= endMs) return false;
    await pause(clock, pauseMs, signal);
    signal.throwIfAborted();
  }
  return true;
}
