import type { Lsn } from './lsn.ts';

/** A WAL file that the server's user may not read, or a file or folder in `pg_logical` that it may not read and write. */
export interface UnreadableFile {
  /** Relative to the data directory. */
  readonly path: string;
  /** The last restart position from which decoding may open it. */
  readonly neededUpTo: Lsn;
}

export function isNeededFrom(file: UnreadableFile, restartLsn: Lsn | null): boolean {
  return restartLsn !== null && restartLsn <= file.neededUpTo;
}
