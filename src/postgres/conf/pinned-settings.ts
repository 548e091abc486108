import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../domain/stored-files.ts';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { replaceFile, textOf } from '../files/durable-file.ts';
import { settingLine } from './conf-text.ts';

/** Each purpose has its own note, so that one does not remove the pins of the other. */
export type PinPurpose = 'copy' | 'fallback';

const notes = { copy: storedFiles.copyPins, fallback: storedFiles.fallbackPins };

const autoConfIn = ({ root }: DataDirectory): string => join(root, 'postgresql.auto.conf');
const noteIn = ({ root }: DataDirectory, purpose: PinPurpose): string => join(root, notes[purpose].name);

/**
 * Overrides settings for one start, whoever performs it, by appending them to the file that PostgreSQL reads last.
 * The lines are listed in a note, because ALTER SYSTEM would remove a comment that marks them.
 */
export async function pinSettings(
  directory: DataDirectory,
  purpose: PinPurpose,
  values: ReadonlyMap<string, string>,
): Promise<void> {
  await unpinSettings(directory, purpose);
  const present = linesOf(await textOf(autoConfIn(directory)));
  const added = [...values].flatMap(([name, value]) => {
    const line = settingLine(name, value);
    return present.findLast((other) => other.startsWith(`${name} `)) === line ? [] : [line];
  });
  if (added.length === 0) return;
  const owner = await ownershipOf(directory);
  await replaceFile(noteIn(directory, purpose), fileOf(added), owner);
  await replaceFile(autoConfIn(directory), fileOf([...present, ...added]), owner);
}

/** Removes the overrides, including those of an agent that was killed. Resolves to whether there were any. */
export async function unpinSettings(directory: DataDirectory, purpose: PinPurpose): Promise<boolean> {
  const note = await textOf(noteIn(directory, purpose));
  if (note === null) return false;
  const present = linesOf(await textOf(autoConfIn(directory)));
  const pinned = new Set(linesOf(note).map((line) => present.lastIndexOf(line)));
  const left = present.filter((_line, index) => !pinned.has(index));
  await replaceFile(autoConfIn(directory), fileOf(left), await ownershipOf(directory));
  await rm(noteIn(directory, purpose), { force: true });
  return true;
}

export async function unpinAllSettings(directory: DataDirectory): Promise<void> {
  for (const purpose of ['fallback', 'copy'] as const) await unpinSettings(directory, purpose);
}

function linesOf(text: string | null): readonly string[] {
  return text === null || text === '' ? [] : text.replace(/\n$/, '').split('\n');
}

function fileOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
