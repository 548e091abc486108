import { constants, existsSync } from 'node:fs';
import { type FileHandle, open, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../domain/stored-files.ts';
import { stamped, type StoredFormat } from '../../domain/stored-format.ts';
import { isMissing, prepared } from '../../postgres/files/durable-file.ts';
import { existingSidePaths, sidePath } from '../../postgres/files/side-files.ts';
import { refuseNewerFile, removeStored } from '../../postgres/files/stored-file.ts';
import { bootId, type ProcessIdentity } from '../../process/process-table.ts';

/** The guard that is in force, for the process that replaces this one. */
export interface GuardRecord {
  /** The clock of `deadlineMs` began with this start of the machine. */
  readonly bootId: string;
  /** The data directory that is guarded: a base backup takes the file along to others. */
  readonly root: string;
  readonly term: number;
  readonly session: string;
  readonly deadlineMs: number;
  readonly lifeline: ProcessIdentity | null;
  readonly agent: ProcessIdentity | null;
  /** The server that is guarded, as last seen; null = none ran. */
  readonly postmaster: ProcessIdentity | null;
}

/** Longer than any record, so that the file's size does not change while a base backup reads it. */
const fileBytes = 1_024;

/** Beside the data: initdb needs an empty directory, and pg_rewind deletes files that the other server does not have. */
export function guardPath(root: string): string {
  return root + storedFiles.guard.name;
}

/** For an agent that cannot write beside the data. */
function innerPath(root: string): string {
  return join(root, storedFiles.innerGuard.name);
}

/** What the last lifeline of this data directory guarded; null = nothing, or the machine was restarted since. */
export async function readGuard(root: string): Promise<GuardRecord | null> {
  return (
    (await readFirst([guardPath(root), innerPath(root)], root)) ??
    readFirst(await existingSidePaths(root, storedFiles.guard, null), root)
  );
}

async function readFirst(paths: readonly string[], root: string): Promise<GuardRecord | null> {
  for (const path of paths) {
    try {
      // Every version keeps these fields, because fencing cannot wait for an upgrade.
      const record = JSON.parse(await readFile(path, 'utf8')) as GuardRecord;
      if (record.bootId === bootId() && record.root === root) return record;
    } catch {
      // There is no file, or it is incomplete.
    }
  }
  return null;
}

/** Everything resolves when it is done, and never rejects. */
export interface GuardFile {
  /**
   * Overwrites the file in place, so that a full disk matters only the first time. One write at a time; only the newest
   * record is written.
   */
  write(record: GuardRecord): Promise<void>;
  /** Deletes the file that it has written. */
  remove(): Promise<void>;
  /** Closes the file, and leaves it to another lifeline. */
  release(): Promise<void>;
}

/** `onTrouble` learns why it cannot be written, or null when it can again. Never throws. */
export function guardFile(onTrouble: (why: Error | null) => void): GuardFile {
  let open: { readonly root: string; readonly file: FileHandle } | null = null;
  let next: GuardRecord | null = null;
  let work: Promise<void> = Promise.resolve();
  const close = async (): Promise<void> => {
    const { file } = open ?? {};
    open = null;
    await file?.close().catch(() => undefined);
  };
  const writeNext = async (): Promise<void> => {
    const record = next;
    next = null;
    if (record === null) return;
    try {
      if (open?.root !== record.root) {
        const former = open?.root;
        await close();
        if (former !== undefined) await removeGuard(former);
        open = { root: record.root, file: await openBeside(record.root) };
      }
      const text = Buffer.from(`${JSON.stringify(stamped('guard', record)).padEnd(fileBytes - 1)}\n`);
      await open.file.write(text, 0, text.length, 0);
      onTrouble(null);
    } catch (error) {
      await close();
      // Before a bootstrap, the directory may not exist yet. No server runs then, and the next record is written again.
      if (isMissing(error) && !existsSync(record.root)) return;
      onTrouble(error instanceof Error ? error : new Error('unknown error'));
    }
  };
  return {
    write(record) {
      next = record;
      work = work.then(writeNext);
      return work;
    },
    remove() {
      next = null;
      work = work.then(async () => {
        const root = open?.root;
        await close();
        if (root !== undefined) await removeGuard(root);
      });
      return work;
    },
    release() {
      next = null;
      work = work.then(close);
      return work;
    },
  };
}

async function removeGuard(root: string): Promise<void> {
  for (const path of [...(await existingSidePaths(root, storedFiles.guard, null)), innerPath(root)])
    await removeStored('guard', path).catch(() => undefined);
}

async function openBeside(root: string): Promise<FileHandle> {
  try {
    return await openOwned('guard', guardPath(root), root);
  } catch {
    const holdsData = (await stat(join(root, 'PG_VERSION')).catch(() => null)) !== null;
    return openOwned('guard', holdsData ? innerPath(root) : await sidePath(root, storedFiles.guard, null), root);
  }
}

/**
 * Opens or makes a file that belongs to the data directory's owner. An agent may run as root today and as that user
 * tomorrow, and a base backup reads all files.
 */
export async function openOwned(format: StoredFormat, path: string, root: string): Promise<FileHandle> {
  await refuseNewerFile(format, path);
  // Does not follow a link, with which that owner could make root open another file.
  const { O_RDWR, O_NOFOLLOW, O_CREAT, O_EXCL } = constants;
  const file = await open(path, O_RDWR | O_NOFOLLOW).catch(async (error: unknown) => {
    if (!isMissing(error)) await rm(path, { force: true });
    return open(path, O_RDWR | O_CREAT | O_EXCL, 0o600);
  });
  return prepared(file, async () => {
    const owner = await stat(root).catch(() => null);
    if (process.geteuid?.() === 0 && owner !== null) await file.chown(owner.uid, owner.gid);
  });
}
