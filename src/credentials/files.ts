import { readdirSync, readFileSync, statSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError } from '../base/errors.ts';

/** A certificate, key, token or password cannot be used. The message names the setting, never the secret. */
export class CredentialError extends Error {
  override readonly name = 'CredentialError';
}

/** The file does not exist, or its directory cannot be entered. */
export class MissingFileError extends CredentialError {}

export interface CredentialFile {
  /** The setting that names the file, for messages. */
  readonly setting: string;
  readonly path: string;
  /** The file is refused if group or others have access to it. */
  readonly isPrivate?: boolean;
  /** The contents are those of all regular files in this directory. */
  readonly isDirectory?: boolean;
  /** If it is missing, a refresh parses the other files without it. */
  readonly isOptional?: boolean;
}

export type ReadCredential = (file: CredentialFile) => Promise<string>;

const maxBytes = 4 * 1024 * 1024;

/**
 * Limits `read` to one file at a time, with a timeout. A read from a frozen disk cannot be cancelled and occupies one of the
 * four threads that Node.js also needs for DNS lookups. So a hanging file is not read again, and while two files hang,
 * no file is. Requests for a file that still waits for its turn share one read, because several roles use the same files.
 */
export function boundedReader(read: ReadCredential, timeoutMs: number): ReadCredential {
  const hanging = new Set<string>();
  let queue: Promise<unknown> = Promise.resolve();
  const readOne: ReadCredential = (file) =>
    new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new Error(`timed out reading ${[...hanging].join(', ')}`));
      if (hanging.has(file.path) || hanging.size >= 2) {
        giveUp();
        return;
      }
      const timer = setTimeout(() => {
        hanging.add(file.path);
        giveUp();
      }, timeoutMs);
      read(file)
        .finally(() => {
          clearTimeout(timer);
          hanging.delete(file.path);
        })
        .then(resolve, reject);
    });
  const waiting = new Map<string, Promise<string>>();
  const enqueue = (key: string, file: CredentialFile): Promise<string> => {
    const text = queue.then(() => {
      waiting.delete(key);
      return readOne(file);
    });
    waiting.set(key, text);
    queue = text.catch(() => undefined);
    return text;
  };
  return (file) => {
    const key = `${file.isPrivate === true} ${file.isDirectory === true} ${file.path}`;
    return (waiting.get(key) ?? enqueue(key, file)).catch((error: unknown) => Promise.reject(unreadable(file, error)));
  };
}

/** Reads by path, so a rename or a swapped symbolic link is followed. Throws CredentialError. */
export const readCredential: ReadCredential = boundedReader(
  (file) => (file.isDirectory === true ? readDirectory(file) : readRegularFile(file)),
  5_000,
);

async function readDirectory({ setting, path: directory }: CredentialFile): Promise<string> {
  const texts: string[] = [];
  for (const name of (await readdir(directory)).sort()) {
    const path = join(directory, name);
    if ((await stat(path)).isFile()) texts.push(await readRegularFile({ setting, path }));
  }
  return texts.join('\n');
}

async function readRegularFile({ path, isPrivate = false }: CredentialFile): Promise<string> {
  const found = await stat(path);
  if (!found.isFile()) throw new Error(`${path} is not a regular file`);
  if (found.size > maxBytes) throw new Error(`${path} is larger than 4 MB`);
  if (isPrivate && (found.mode & 0o077) !== 0)
    throw new Error(`${path} has group or world access; run chmod 0600 on it`);
  return readFile(path, 'utf8');
}

/** Blocks, so it is only for the start of a program. The file may be a pipe. Throws CredentialError. */
export function readCredentialAtStart(file: CredentialFile): string {
  try {
    if (file.isDirectory !== true) return readFileSync(file.path, 'utf8');
    const paths = readdirSync(file.path)
      .sort()
      .map((name) => join(file.path, name));
    return paths.flatMap((path) => (statSync(path).isFile() ? [readFileSync(path, 'utf8')] : [])).join('\n');
  } catch (error) {
    throw unreadable(file, error);
  }
}

function unreadable({ setting }: CredentialFile, error: unknown): CredentialError {
  const { code, syscall }: Partial<NodeJS.ErrnoException> = error instanceof Error ? error : {};
  const isMissing = code === 'ENOENT' || code === 'ENOTDIR' || (code === 'EACCES' && syscall === 'stat');
  return new (isMissing ? MissingFileError : CredentialError)(`${setting} cannot be read: ${describeError(error)}`);
}
