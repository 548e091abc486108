import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import type { Lsn } from '../../domain/lsn.ts';
import { beyondAtBranch, type SkipTarget } from '../../domain/skip-target.ts';
import { parseStored, stamped } from '../../domain/stored-format.ts';
import type { SkipWindow } from '../../domain/wal-skip.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { type DataDirectory, historyFileName, ownershipOf } from '../files/data-directory.ts';
import { nullWhenMissing } from '../files/durable-file.ts';
import { removeStored, replaceStored } from '../files/stored-file.ts';
import { switchesIn } from '../sql/timeline-history.ts';
import { firstCommit } from '../wal/first-commit.ts';
import type { TimelineFiles } from '../wal/wal-pages.ts';

const position = z.string().regex(/^\d+$/).transform(BigInt);
const readBound = z.object({
  read: position,
  isCeiling: z.boolean(),
  timeline: z.number().nullable(),
  marginBytes: position,
  segmentBytes: position,
  earlier: z.array(position).readonly(),
  own: position,
});
const noteSchema = z.object({
  beyond: position,
  /** Not the extended position itself, because the window may be checked before the process that promotes knows it. */
  extension: z.object({ bound: readBound, atMost: position }).optional(),
  slots: z.array(z.string()).readonly(),
  restored: z.boolean().optional(),
  /** Kept, because the WAL is removed later. */
  checked: z.object({ timeline: z.number(), from: position, commits: z.enum(['none', 'some', 'unknown']) }).optional(),
});
type Note = z.infer<typeof noteSchema>;

const pathOf = ({ root }: DataDirectory): string => join(root, storedFiles.walSkip.name);

/** Written before the promotion, so that the window is checked even if the process that promotes dies. */
export function noteSkip(directory: DataDirectory, skip: SkipTarget & Pick<Note, 'slots'>): Promise<void> {
  return writeNote(directory, skip);
}

/** Records the skip of a restored server. No client could reach it, so the WAL needs no check. */
export function noteRestore(
  directory: DataDirectory,
  timeline: number,
  { from, beyond, slots }: Omit<SkipWindow, 'commits'>,
): Promise<void> {
  return writeNote(directory, { beyond, slots, restored: true, checked: { timeline, from, commits: 'none' } });
}

export function forgetSkip(directory: DataDirectory): Promise<void> {
  return removeStored('walSkip', pathOf(directory));
}

/**
 * Checks in the WAL of a primary, written up to `end`, whether anything committed before the skip was complete (S9.10).
 * Null = slotkeeper did not begin this timeline with a skip. Throws if the note or the timeline's history is unreadable.
 */
export async function checkSkipWindow(
  directory: DataDirectory,
  files: TimelineFiles,
  end: Lsn,
): Promise<SkipWindow | 'pending' | null> {
  const text = await readFile(pathOf(directory), 'utf8').catch(nullWhenMissing);
  if (text === null) return null;
  const note = noteSchema.parse(parseStored('walSkip', text, pathOf(directory)));
  const { slots } = note;
  const { timeline } = files;
  if (note.checked !== undefined) {
    const { from, commits } = note.checked;
    if (note.checked.timeline !== timeline) return null;
    return { from, beyond: note.beyond, slots, commits, ...(note.restored === true ? { isRestore: true } : {}) };
  }
  const branch = switchesIn(await readFile(join(directory.wal, historyFileName(timeline)), 'utf8')).at(-1);
  if (branch === undefined) return null;
  const [from, beyond] = [branch.lsn, beyondAtBranch(note, branch)];
  // A skip that has failed may never be completed, so a commit counts as soon as it is there.
  const commits = await firstCommit(files, from, end < beyond ? end : beyond).then(
    (at): SkipWindow['commits'] => (at === null ? 'none' : 'some'),
    (): SkipWindow['commits'] => 'unknown',
  );
  if (end < beyond && commits !== 'some') return 'pending';
  // If this fails, the next agent reads the WAL again.
  await writeNote(directory, { beyond, slots, checked: { timeline, from, commits } }).catch(() => undefined);
  return { from, beyond, slots, commits };
}

async function writeNote(directory: DataDirectory, note: Note): Promise<void> {
  const text = JSON.stringify(stamped('walSkip', note), (_name, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
  await replaceStored('walSkip', pathOf(directory), text, await ownershipOf(directory));
}
