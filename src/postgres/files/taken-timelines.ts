import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type DataDirectory, historyFileName, ownershipOf } from './data-directory.ts';
import { isMissing, replaceFile } from './durable-file.ts';

// A promotion takes the first timeline number without a history file in pg_wal. A standby that was cut off from an
// earlier leader lacks that leader's file, and would use the same number for different WAL. Servers on the one timeline
// would then continue with the other, because PostgreSQL compares only the numbers (FACTS 6).

/**
 * A history file without a parent timeline. No recovery can follow it; it only reserves the number. Archives contain this
 * text and refuse another under the same name, so it must never change. Barman rejects a file without an entry, so it has one
 * for timeline 0, which does not exist.
 */
export const placeholder = '0\t0/0\tslotkeeper: another server has this timeline\n';

/** Release 0.2.0 wrote only a comment. */
export function isPlaceholder(text: string): boolean {
  return text === placeholder || text === '# slotkeeper: another server has this timeline\n';
}

/** Reserves the numbers from 2 to `newest`, so that a promotion of this standby takes a higher one. */
export async function takeTimelines(directory: DataDirectory, newest: number): Promise<void> {
  const there = new Set(await historyFiles(directory));
  const missing = Array.from({ length: Math.max(0, newest - 1) }, (_, at) => historyFileName(at + 2)).filter(
    (name) => !there.has(name),
  );
  const owner = await ownershipOf(directory);
  // The running standby polls for these files, and exits if it finds one that it cannot read yet.
  for (const name of missing) await replaceFile(join(directory.wal, name), placeholder, owner);
}

/**
 * Removes the placeholders, so that a standby that was not promoted can fetch the real files. Numbers below that of a
 * real file stay reserved. PostgreSQL looks for its newest timeline one number after the other, and stops at the first
 * without a file. With a gap, a standby would not find the WAL it has received, nor know that it is behind.
 */
export async function giveTimelinesBack(directory: DataDirectory): Promise<void> {
  // Of fixed width, so that they sort by number: the newest comes first.
  for (const name of (await historyFiles(directory)).toSorted().toReversed()) {
    const path = join(directory.wal, name);
    if (!isPlaceholder(await readFile(path, 'utf8'))) return;
    await rm(path, { force: true });
  }
}

async function historyFiles(directory: DataDirectory): Promise<readonly string[]> {
  try {
    return (await readdir(directory.wal)).filter((name) => /^[0-9A-F]{8}\.history$/.test(name));
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}
