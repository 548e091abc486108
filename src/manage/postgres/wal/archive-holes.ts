import type { ForeignTimeline } from '../../../domain/foreign-timeline.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { foreignTimelineIn, type TimelinePosition } from '../../../postgres/wal/archive-timeline.ts';
import { type ArchiveAccess, withArchive } from './archive-access.ts';
import { type ArchiveCommands, archiveCommands } from './archive-commands.ts';
import { filesBefore, ownTimeline, type OwnTimeline } from './own-timeline.ts';

/** Whether a restore finds its way through the archive's timelines to that of a server. */
export type ArchiveHoles =
  | { readonly kind: 'no_archive' }
  /** `skipped`: the numbers for which the server has only a placeholder. */
  | { readonly kind: 'unknown'; readonly why: string; readonly skipped: readonly number[] }
  /** The archive has another timeline under the server's number. */
  | { readonly kind: 'foreign' }
  /** `missing`: the numbers without a history file. `since`: the archive has no sign of timelines before this one. */
  | { readonly kind: 'read'; readonly missing: readonly number[]; readonly since: number };

const fileMs = 20_000;
/** A primary that dies may leave its last few files unarchived. */
const lastFiles = 4;

/** The foreign timeline that the archive of a managed server ends in; null = none was found. */
export async function archivedForeignTimeline(
  work: ManagedContext,
  commands: ArchiveCommands,
  position: TimelinePosition,
  signal: AbortSignal,
): Promise<ForeignTimeline | null> {
  if (commands.restore === '') return null;
  return withArchive(work, { commands, fileMs }, ({ get }) => foreignTimelineIn(get, position), signal);
}

/** Changes nothing in the archive or the data directory. `timeline` is above 1. */
export async function archiveHoles(
  work: ManagedContext,
  { timeline, segmentBytes }: { readonly timeline: number; readonly segmentBytes: number },
  signal: AbortSignal,
): Promise<ArchiveHoles> {
  const commands = await archiveCommands(work, signal);
  if (commands.mode === 'off' && commands.restore === '') return { kind: 'no_archive' };
  const own = await ownTimeline(work.place.directory, timeline);
  const skipped = own.earlier.filter(({ isPlaceholder }) => isPlaceholder).map((file) => file.timeline);
  const unknown = (why: string): ArchiveHoles => ({ kind: 'unknown', why, skipped: skipped.toReversed() });
  if (commands.restore === '') return unknown('no restore_command is set');
  const unreadable = unknown(`restore_command does not return ${own.name}`);
  const read = async (archive: ArchiveAccess): Promise<ArchiveHoles> => {
    const archived = await archive.get(own.name);
    if (archived === null) return unreadable;
    if (!archived.equals(own.bytes)) return { kind: 'foreign' };
    const missing: number[] = [];
    for (const file of own.earlier) if ((await archive.get(file.name)) === null) missing.unshift(file.timeline);
    const oldest = missing.filter((number, at) => number === at + 2).length + 2;
    // Retention removes old history files together with the WAL of their time.
    const since = oldest === 2 || (await hasWalBefore(archive, own, oldest, segmentBytes)) ? 1 : oldest;
    if ((await archive.get(own.name)) === null) return unreadable;
    return { kind: 'read', missing: missing.filter((number) => number > since), since };
  };
  return withArchive(work, { commands, fileMs }, read, signal);
}

/** Whether the archive has WAL from the end of one of the ancestors below `timeline`. */
async function hasWalBefore(
  archive: ArchiveAccess,
  own: OwnTimeline,
  timeline: number,
  segmentBytes: number,
): Promise<boolean> {
  // The newest of them may have been too short-lived to archive anything.
  for (const { lsn } of own.switches.filter((end) => end.timeline < timeline).slice(-2)) {
    let left = lastFiles;
    for (const { name } of filesBefore(own, lsn, segmentBytes)) {
      if ((await archive.get(name)) !== null) return true;
      left -= 1;
      if (left === 0) break;
    }
  }
  return false;
}
