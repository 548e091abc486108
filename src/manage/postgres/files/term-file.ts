import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import type { Led, NotesOnDisk } from '../../../domain/disk.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { parseStored, stamped } from '../../../domain/stored-format.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, ownershipOf, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { dataIdOf } from '../../../postgres/files/data-id.ts';
import { isMissing } from '../../../postgres/files/durable-file.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { refuseNewerFile, replaceStored } from '../../../postgres/files/stored-file.ts';
import { ServerError } from '../../../postgres/port.ts';

const termFile = z.object({
  member: z.string(),
  systemIdentifier: z.string(),
  /** Null = the data was made here, and nobody has led with it yet. */
  term: z.number().int().nonnegative().nullable(),
  /** The postmaster that ran when the term was noted. */
  postmaster: z.string().optional(),
  /** Of the directory in which it was noted. A backup has the file, too. */
  dataId: z.string().optional(),
  led: z.object({ timeline: z.number().int().positive(), heirs: z.array(z.string()).readonly() }).optional(),
});

type TermFile = z.infer<typeof termFile>;

/**
 * The last term in which the server may have accepted writes (L7), and whether it is a new cluster that never has. A
 * file of another member or another cluster came with a copy, and says nothing about this server. Throws when the file
 * cannot be read: without it, diverged data could rejoin.
 */
export async function readLastTerm(
  directory: DataDirectory,
  member: string,
): Promise<Pick<NotesOnDisk, 'term' | 'isUnled' | 'isPromoted'>> {
  const path = join(directory.root, storedFiles.term.name);
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
  if (text === null) return { term: null, isUnled: false };
  await refuseNewerFile('term', path);
  const file = parse(text);
  if (file === null) throw new Error(`${path} has an invalid format`);
  const { term, postmaster, dataId, led, ...place } = file;
  const isOurs = file.member === member && file.systemIdentifier === (await systemIdentifierIn(directory));
  if (!isOurs || term === null) return { term: null, isUnled: isOurs };
  const isPromoted = postmaster !== undefined && postmaster === (await postmasterOf(directory));
  const isCopied = dataId !== undefined && dataId !== ((await dataIdOf(directory.root)).dataId ?? dataId);
  return {
    term: { ...place, term, ...(isCopied ? { isCopied } : {}), ...(led === undefined ? {} : { led }) },
    isUnled: false,
    ...(isPromoted ? { isPromoted } : {}),
  };
}

/** Identifies one run of the server. The lock file of a crashed one is harmless, because its next start replaces it. */
async function postmasterOf({ root }: DataDirectory): Promise<string | undefined> {
  const lock = await readLockFile(root);
  return lock === null ? undefined : `${lock.pid}@${lock.startedAtWallMs}`;
}

/** On disk when this resolves. `term`: null = made here by initdb, and led by nobody yet. */
export async function writeTerm(
  directory: DataDirectory,
  member: string,
  term: number | null,
  led?: Led,
): Promise<void> {
  const postmaster = await postmasterOf(directory);
  const systemIdentifier = await systemIdentifierIn(directory);
  const contents: TermFile = { member, systemIdentifier, term, postmaster, led, ...(await dataIdOf(directory.root)) };
  const path = join(directory.root, storedFiles.term.name);
  await replaceStored('term', path, `${JSON.stringify(stamped('term', contents))}\n`, await ownershipOf(directory));
}

/** Unlike a term, the scope is also valid for copies of the data. */
const scopeFile = z.object({ systemIdentifier: z.string(), scope: z.string() });

/** The scope under which the data was last led; null = none is known. */
export async function readScope(directory: DataDirectory): Promise<string | null> {
  try {
    const path = join(directory.root, storedFiles.scope.name);
    const file = scopeFile.parse(parseStored('scope', await readFile(path, 'utf8'), path));
    return file.systemIdentifier === (await systemIdentifierIn(directory)) ? file.scope : null;
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Only while a server runs on the data: a directory that waits for a copy must stay empty. */
export async function writeScope(directory: DataDirectory, scope: string): Promise<void> {
  if ((await postmasterPid(directory)) === null)
    throw new ServerError('record the scope: no server is running there', 'not_running', null);
  if ((await readScope(directory).catch(() => null)) === scope) return;
  const contents = { systemIdentifier: await systemIdentifierIn(directory), scope };
  await replaceStored(
    'scope',
    join(directory.root, storedFiles.scope.name),
    `${JSON.stringify(stamped('scope', contents))}\n`,
    await ownershipOf(directory),
  );
}

function parse(text: string): TermFile | null {
  try {
    return termFile.safeParse(JSON.parse(text)).data ?? null;
  } catch {
    return null;
  }
}
