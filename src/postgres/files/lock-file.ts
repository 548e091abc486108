import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { nullWhenMissing } from './durable-file.ts';

/** The contents of `postmaster.pid`. The postmaster adds its lines one by one while it starts. */
export interface LockFile {
  readonly pid: number;
  /** As the server saw it; empty = not written yet. */
  readonly dataDir: string;
  readonly startedAtWallMs: number;
  readonly port: number;
  /** The first directory of its Unix sockets; empty = none. */
  readonly socketDir: string;
  /** Its System V shared memory, with an unsigned key; null = not created yet. */
  readonly memory: { readonly key: number; readonly id: number } | null;
  /** The first address that the server listens on; empty = none. */
  readonly listen: string;
  /** `starting`, `ready`, `standby` or `stopping`, in every locale; empty = not written yet. */
  readonly status: string;
}

/** Null = the file is missing or names no process, which does not prove that no server runs. Throws if it is unreadable. */
export async function readLockFile(root: string): Promise<LockFile | null> {
  const text = await readFile(join(root, 'postmaster.pid'), 'utf8').catch(nullWhenMissing);
  const lines = (text ?? '').split('\n');
  const [first = '', dataDir = '', started = '', port = '', socketDir = '', listen = '', ids = '', status = ''] = lines;
  // A single-user server writes its process id as a negative number.
  const pid = Math.abs(Number.parseInt(first, 10));
  if (!(pid > 0)) return null;
  const [, key, id] = /^\s*(\d+)\s+(\d+)\s*$/.exec(ids) ?? [];
  return {
    pid,
    dataDir,
    startedAtWallMs: Number(started) * 1_000,
    port: Number(port),
    socketDir,
    memory: key === undefined ? null : { key: Number(BigInt.asUintN(32, BigInt(key))), id: Number(id) },
    listen,
    status: status.trim(),
  };
}
