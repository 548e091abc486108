import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { nullWhenMissing } from './durable-file.ts';

/** The contents of `postmaster.pid`. The postmaster adds its lines one by one while it starts. */
export interface LockFile {
  readonly pid: number;
  readonly startedAtWallMs: number;
  readonly port: number;
  /** The first address that the server listens on; empty = none. */
  readonly listen: string;
  /** `starting`, `ready`, `standby` or `stopping`, in every locale; empty = not written yet. */
  readonly status: string;
}

/** Null = the file is missing or names no process, which does not prove that no server runs. Throws if it is unreadable. */
export async function readLockFile(root: string): Promise<LockFile | null> {
  const text = await readFile(join(root, 'postmaster.pid'), 'utf8').catch(nullWhenMissing);
  const [first = '', , started = '', port = '', , listen = '', , status = ''] = (text ?? '').split('\n');
  // A single-user server writes its process id as a negative number.
  const pid = Math.abs(Number.parseInt(first, 10));
  if (!(pid > 0)) return null;
  return { pid, startedAtWallMs: Number(started) * 1_000, port: Number(port), listen, status: status.trim() };
}
