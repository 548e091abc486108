import { hash } from 'node:crypto';
import { readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { storedFiles } from '../../domain/stored-files.ts';
import { stamped } from '../../domain/stored-format.ts';
import { existingSidePaths, sidePath } from '../../postgres/files/side-files.ts';
import { alone } from '../../process/alone.ts';
import { bounded } from '../../process/bounded.ts';
import {
  argumentsOf,
  bootId,
  isAlive,
  isSame,
  type ProcessIdentity,
  processWith,
} from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { openOwned } from './guard-file.ts';

/** Short, because the lease of a replaced agent is running out. */
const lockWaitMs = 1_000;

/** Which agent works on a data directory. */
interface Holder {
  readonly bootId: string;
  /** A base backup copies the file to another directory, where it does not count. */
  readonly root: string;
  readonly member: string;
  readonly agent: ProcessIdentity;
}

/** Two agents on one data directory would stop each other's server: one leads with it, and the other must fence it. */
export class SharedDataError extends Error {
  override readonly name = 'SharedDataError';

  constructor({ root, member, agent }: Holder) {
    super(
      `the agent of ${member} (process ${agent.pid}) already uses the data directory ${root}; ` +
        `each agent needs its own postgresql.data_dir`,
    );
  }
}

/** Throws SharedDataError when another live agent works on the data directory. */
export async function refuseSharedData(dataDir: string): Promise<void> {
  const holder = await otherHolder(dataDir);
  if (holder !== null) throw new SharedDataError(holder);
}

/**
 * Asks the running agent of this member to make way, and resolves when it has exited; at once if there is none. Throws
 * SharedDataError for the agent of another member.
 */
export async function dismissHolder(dataDir: string, member: string, stop: AbortSignal): Promise<void> {
  const holder = await otherHolder(dataDir);
  if (holder === null) return;
  // The server's user can write the file, and must not make root signal any other program.
  if (holder.member !== member || !argumentsOf(holder.agent.pid).includes('agent')) throw new SharedDataError(holder);
  stop.throwIfAborted();
  signal(holder.agent, 'SIGUSR2');
  while (isAlive(holder.agent)) await delay(10, undefined, { signal: stop });
}

/** The live agent, other than this process, that works on the data directory; null = none. */
export async function otherHolder(dataDir: string): Promise<Holder | null> {
  const root = await rootOf(dataDir);
  const self = processWith(process.pid);
  // An agent that started before the directory existed may have used the unresolved path.
  const beside = [...new Set([root, resolve(dataDir)])].map((one) => existingSidePaths(one, storedFiles.holder, null));
  for (const path of [...(await Promise.all(beside)).flat(), innerPath(root)]) {
    const holder = await readHolder(path);
    if (holder?.bootId !== bootId() || typeof holder.root !== 'string' || (await rootOf(holder.root)) !== root)
      continue;
    if (!isSame(holder.agent, self) && isAlive(holder.agent)) return holder;
  }
  return null;
}

/** `refuseSharedData` before a stop, which a hung disk must not prevent. */
export async function refuseSharedDataUnlessHung(dataDir: string): Promise<void> {
  const check = await bounded(1_000, refuseSharedData(dataDir));
  if (check.kind === 'failed') throw check.error;
}

/** Makes this process the one that works on it, from now until it ends. Throws SharedDataError when another one does. */
export async function holdData(dataDir: string, member: string): Promise<void> {
  const root = await rootOf(dataDir);
  // The directory may not exist yet, so the lock is named after its path.
  await alone(`holder-${hash('sha1', root)}`, lockWaitMs, async () => {
    await refuseSharedData(dataDir);
    const agent = processWith(process.pid);
    if (agent === null) return;
    const text = `${JSON.stringify(stamped('holder', { bootId: bootId(), root, member, agent } satisfies Holder))}\n`;
    await writeHolder(root, text);
    // An agent that starts without the lock may have overwritten the file.
    await refuseSharedData(dataDir);
  });
}

/** Errors are ignored: the lifeline, too, refuses to guard one server for two agents. */
async function writeHolder(root: string, text: string): Promise<void> {
  const path = await sidePath(root, storedFiles.holder, null);
  const isBeside = (await writeTo(path, root, text)) && dirname(path) === dirname(root);
  const holdsData = (await stat(join(root, 'PG_VERSION')).catch(() => null)) !== null;
  // Agents of other users, and of earlier versions, do not look in this user's private directory.
  if (!isBeside && holdsData) await writeTo(innerPath(root), root, text);
}

/** False = it cannot be opened. */
async function writeTo(path: string, root: string, text: string): Promise<boolean> {
  const file = await openOwned('holder', path, root).catch(() => null);
  try {
    await file?.truncate();
    await file?.write(text, 0);
  } catch {
    // A full disk must not prevent the start of a server.
  } finally {
    await file?.close();
  }
  return file !== null;
}

function innerPath(root: string): string {
  return join(root, storedFiles.innerHolder.name);
}

/** The real path, because the second agent may use a symbolic link. The directory need not exist yet. */
async function rootOf(dataDir: string): Promise<string> {
  const path = resolve(dataDir);
  return realpath(dataDir).catch(async () =>
    dirname(path) === path ? path : join(await rootOf(dirname(path)), basename(path)),
  );
}

async function readHolder(path: string): Promise<Holder | null> {
  try {
    return JSON.parse(await readFile(path, 'utf8')) as Holder;
  } catch {
    return null;
  }
}
