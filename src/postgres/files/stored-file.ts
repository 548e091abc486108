import { readFile, rm } from 'node:fs/promises';
import { type NewerFormat, NewerFormatError, newerFormatIn, type StoredFormat } from '../../domain/stored-format.ts';
import { type Ownership, replaceFile } from './durable-file.ts';

/** Null = the file is not known to be newer. A missing, unreadable or damaged file is left to its own reader. */
export async function newerFile(format: StoredFormat, path: string): Promise<NewerFormat | null> {
  return newerFormatIn(format, await readFile(path, 'utf8').catch(() => ''), path);
}

/** Throws NewerFormatError if the file has a newer format. */
export async function refuseNewerFile(format: StoredFormat, path: string): Promise<void> {
  const newer = await newerFile(format, path);
  if (newer !== null) throw new NewerFormatError(newer);
}

/** As `replaceFile`, but throws NewerFormatError instead of replacing a file in a newer format. */
export async function replaceStored(format: StoredFormat, path: string, text: string, owner: Ownership): Promise<void> {
  await refuseNewerFile(format, path);
  await replaceFile(path, text, owner);
}

/** Deletes a file unless it has a newer format. */
export async function removeStored(format: StoredFormat, path: string): Promise<void> {
  if ((await newerFile(format, path)) === null) await rm(path, { force: true });
}

/** For `catch`, where the server must run even without the file. `newerFilesOf` reports it. */
export function nullWhenNewer(error: unknown): null {
  if (error instanceof NewerFormatError) return null;
  throw error;
}
