import type { Lsn } from './lsn.ts';

/** A WAL file, snapshot or rewrite mapping that exists, but that the server's user may not read. */
export interface UnreadableFile {
  /** Relative to the data directory. */
  readonly path: string;
  /** The last restart position from which decoding may open it. */
  readonly neededUpTo: Lsn;
}

export function isNeededFrom(file: UnreadableFile, restartLsn: Lsn | null): boolean {
  return restartLsn !== null && restartLsn <= file.neededUpTo;
}
