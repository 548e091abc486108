import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { WalRange } from '../../../domain/drill.ts';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import {
  dataDirectory,
  namesIn,
  walFileName,
  walFilesIn,
  walFileStart,
  walFileTimeline,
} from '../../../postgres/files/data-directory.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { recordHeaderBytes } from '../../../postgres/wal/wal-record.ts';
import { type RecordKind, recordsBetween, UnreadableWal } from '../../../postgres/wal/wal-scan.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';
import type { FileCopier } from './file-copier.ts';
import { DrillLimit, StandbyFailure } from './limit.ts';

export const afterCheckpoint = 'run CHECKPOINT on the primary, then on this standby, and run the drill again';

/** The WAL of a standby, as it is copied. */
export interface WalCopier {
  /** The size of the files with these ranges. */
  bytesOf(ranges: readonly WalRange[]): Promise<number>;
  /** Copies the files with these ranges that are not copied yet, and nothing past `end`, so that replay ends there. */
  copy(ranges: readonly WalRange[], end: Lsn, onCopied: (bytes: number) => void): Promise<void>;
  /** The first file of the range that neither the copy nor the standby has; null = there is none. */
  firstMissing(range: WalRange): Promise<string | null>;
  /** The newest timeline in the copy. */
  timeline(): Promise<number>;
}

export function walCopier(copier: FileCopier, segmentBytes: number): WalCopier {
  const standby = dataDirectory(copier.source);
  const [source, target] = [standby.wal, dataDirectory(copier.target).wal];
  const size = BigInt(segmentBytes);
  const complete = new Set<string>();
  const startOf = (name: string): Lsn => walFileStart(name, segmentBytes);
  const filesOf = async (ranges: readonly WalRange[]): Promise<readonly string[]> =>
    (await ownWal(standby)).names.filter((name) =>
      ranges.some(({ from, to }) => startOf(name) + size > from && startOf(name) < to),
    );
  const timelineOf = (name: string | undefined): number => walFileTimeline(name ?? '1');
  return {
    bytesOf: async (ranges) => (await filesOf(ranges)).length * segmentBytes,
    copy: async (ranges, end, onCopied) => {
      await copier.folder('pg_wal');
      for (const name of await filesOf(ranges)) {
        const bytes = Math.min(segmentBytes, Number(end - startOf(name)));
        if (complete.has(name) || bytes <= 0) continue;
        const path = join('pg_wal', name);
        if (!(await copier.copy(path, { bytes, size: segmentBytes }))) continue;
        // A recycled file is renamed, and then written over.
        if (!(await exists(join(source, name)))) await rm(join(target, name));
        else if (bytes === segmentBytes) complete.add(name);
        onCopied(segmentBytes);
      }
      for (const name of await namesIn(source)) if (name.endsWith('.history')) await copier.copy(join('pg_wal', name));
    },
    firstMissing: async ({ from, to }) => {
      const names = [...(await ownWal(standby)).names, ...(await walFilesIn(target))].sort();
      const starts = new Set(names.map(startOf));
      for (let start = from - (from % size); start < to; start += size) {
        if (starts.has(start)) continue;
        const neighbor = names.findLast((name) => startOf(name) < start) ?? names[0];
        return walFileName(timelineOf(neighbor), start, segmentBytes);
      }
      return null;
    },
    timeline: async () => timelineOf((await walFilesIn(target)).at(-1)),
  };
}

/** `XLOG_TBLSPC_CREATE`. */
const createsTablespace: RecordKind = (resource, info) => resource === 5 && info === 0;
/** Such a record with an OID and an empty path, for a tablespace inside the data directory. */
const inPlaceBytes = recordHeaderBytes + 2 + 4 + 1;

/** `XLOG_DBASE_CREATE_FILE_COPY`. It ends with the OIDs of the new database and its tablespace, and those of the source. */
const copiesDatabase: RecordKind = (resource, info) => resource === 4 && info === 0;
const databaseCopyBytes = 16;
/** The offset of `xl_rmid` in a record. */
const resourceAt = 17;

/**
 * Throws unless the copy can replay this range without harm. The record of `CREATE TABLESPACE` names a folder, and its
 * replay would link the copy to the files of the real server. The replay of a database's file copy would replace the
 * catalogs of the drilled database with files that are hollow here, or gone.
 */
export async function checkReplay(
  root: string,
  segmentBytes: number,
  { from, to }: WalRange,
  databaseOid: number | null,
  signal: AbortSignal,
): Promise<void> {
  const wal = await walSource(dataDirectory(root), segmentBytes);
  try {
    const isEither: RecordKind = (resource, info) =>
      createsTablespace(resource, info) || copiesDatabase(resource, info);
    for await (const { lsn, bytes } of recordsBetween(wal, { from, until: to }, isEither, signal)) {
      if (copiesDatabase(bytes.readUInt8(resourceAt), 0)) {
        if (bytes.readUInt32LE(bytes.length - databaseCopyBytes) !== databaseOid) continue;
        throw new DrillLimit(
          `the slot's database was created or moved by a file copy at ${formatLsn(lsn)}, after the standby's last restartpoint, and the drill cannot replay that`,
          afterCheckpoint,
        );
      }
      if (bytes.length === inPlaceBytes) continue;
      throw new DrillLimit(
        `a tablespace was created at ${formatLsn(lsn)}, after the standby's last restartpoint, and replaying that would touch its real folder`,
        afterCheckpoint,
      );
    }
  } catch (error) {
    if (!(error instanceof UnreadableWal)) throw error;
    throw new StandbyFailure(
      `this standby cannot recover from its last restartpoint: ${error.message}`,
      afterCheckpoint,
    );
  }
}
