import { bounded } from './bounded.ts';
import { type ProcessIdentity, sharesMounts, workingDirectoryOf } from './process-table.ts';
import { inodeOf } from './same-file.ts';

export interface Directory {
  /** Without symbolic links. */
  readonly path: string;
  /** As from `inodeOf`; null = the directory is missing, or its disk does not answer. */
  readonly inode: string | null;
}

/** The longest wait for a directory under another path. It is almost always another server's, whose disk may hang. */
const otherPathMs = 200;

/** Calls that have not returned, by process. A hung disk then costs one thread of libuv's pool, and not one for each call. */
const pending = new Map<string, Promise<string>>();

/**
 * Whether the process works in that directory, by device and inode; null = this process may not inspect it. The path proves
 * nothing: in another mount namespace the same path is another directory, and the same directory has another path. Only
 * when there is no inode to compare does the path decide, and only within our own mount namespace.
 */
export async function worksIn(process: ProcessIdentity, directory: Directory, readMs: number): Promise<boolean | null> {
  const path = workingDirectoryOf(process.pid);
  if (path === null) return null;
  const isSamePath = path === directory.path;
  if (path === `${directory.path} (deleted)`) return sharesMounts(process.pid);
  if (directory.inode !== null) {
    const inode = await bounded(isSamePath ? readMs : Math.min(readMs, otherPathMs), workingInodeOf(process));
    if (inode.kind === 'done') return inode.value === directory.inode;
  }
  return isSamePath && sharesMounts(process.pid);
}

function workingInodeOf({ pid, startedTicks }: ProcessIdentity): Promise<string> {
  const key = `${pid} ${startedTicks}`;
  const call = pending.get(key) ?? inodeOf(`/proc/${pid}/cwd`).finally(() => pending.delete(key));
  pending.set(key, call);
  return call;
}
