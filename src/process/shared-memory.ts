import { readFileSync } from 'node:fs';

/** A System V shared memory segment. */
export interface Segment {
  /** Unsigned. */
  readonly key: number;
  /** The process that created it; 0 = one outside of our PID namespace. */
  readonly creator: number;
  /** How many processes are attached, whether or not they are visible. */
  readonly attached: number;
}

/** Null = our IPC namespace has no segment with that id, or the system does not say. */
export function segmentWith(id: number): Segment | null {
  try {
    const rows = readFileSync('/proc/sysvipc/shm', 'utf8').split('\n');
    // The columns: key, shmid, perms, size, cpid, lpid, nattch, …
    const row = rows.map((line) => line.trim().split(/\s+/).map(Number)).find((columns) => columns[1] === id);
    if (row === undefined) return null;
    const [key = 0, , , , creator = 0, , attached = 0] = row;
    return { key: key >>> 0, creator, attached };
  } catch {
    return null;
  }
}
