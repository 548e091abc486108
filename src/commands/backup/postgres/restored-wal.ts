import { readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { Archive } from '../../../manage/postgres/wal/archive.ts';
import { type DataDirectory, ownershipOf, walFileName } from '../../../postgres/files/data-directory.ts';
import { syncDirectory, writeSynced } from '../../../postgres/files/durable-file.ts';
import { timelineOfFile } from '../../../postgres/wal/copy-wal.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { isFileOf } from '../../../postgres/wal/wal-record.ts';
import { rebuildMappings } from '../../../slots/postgres/mappings/write-mappings.ts';

/** The WAL of a server that has recovered and is stopped: the files on its disk, and those in the archive. */
export interface RestoredWal {
  readonly segmentBytes: number;
  /** The end of the restored data. From there on, the WAL is this server's own. */
  readonly end: Lsn;
  /** The file with the position; null = neither the disk nor the archive has it. */
  read(lsn: Lsn): Promise<Buffer | null>;
  /**
   * Fetches the missing files from a slot's restart position to the end into `pg_wal`, and rebuilds their rewrite mappings, which
   * the recovery has deleted. Resolves to a message if a file is nowhere or unreadable; null = all are there.
   */
  bring(from: Lsn): Promise<string | null>;
}

export async function restoredWal(
  directory: DataDirectory,
  archive: Archive,
  of: { readonly systemIdentifier: string; readonly major: number },
  signal: AbortSignal,
): Promise<RestoredWal> {
  const { names, ...line } = await ownWal(directory);
  const newest = names.at(-1) ?? '';
  const end = line.switches.at(-1)?.lsn;
  if (end === undefined) throw new Error(`could not find the end of recovery in ${directory.wal}`);
  const { size: segmentBytes } = await stat(join(directory.wal, newest));
  const startOf = (lsn: Lsn): Lsn => lsn - (lsn % BigInt(segmentBytes));
  const fileAt = (start: Lsn): { readonly name: string; readonly path: string; readonly timeline: number } => {
    const timeline = timelineOfFile(start, segmentBytes, line);
    const name = walFileName(timeline, start, segmentBytes);
    return { name, path: join(directory.wal, name), timeline };
  };
  const fetch = async (start: Lsn): Promise<Buffer | null> => {
    const { name, timeline } = fileAt(start);
    const bytes = await archive.get(name);
    return bytes !== null && isFileOf(bytes, start, { ...of, timeline }) ? bytes : null;
  };
  let rebuiltFrom = end;

  return {
    segmentBytes,
    end,
    read: async (lsn) => {
      const start = startOf(lsn);
      return (await readFile(fileAt(start).path).catch(() => null)) ?? (await fetch(start));
    },
    bring: async (from) => {
      const owner = await ownershipOf(directory);
      for (let start = startOf(from); start < end; start += BigInt(segmentBytes)) {
        signal.throwIfAborted();
        const { name, path } = fileAt(start);
        if ((await stat(path).catch(() => null)) !== null) continue;
        const bytes = await fetch(start);
        if (bytes === null) return `the WAL from ${formatLsn(start)} on is neither in pg_wal nor in the archive`;
        // It is archived already, and an archive refuses a file that it already has.
        await writeSynced(join(directory.wal, 'archive_status', `${name}.done`), '', owner);
        const draft = join(directory.wal, storedFiles.segmentDraft.name + name);
        await writeSynced(draft, bytes, owner);
        await rename(draft, path);
      }
      await syncDirectory(directory.wal);
      if (from >= rebuiltFrom) return null;
      const lackingFor = await rebuildMappings(directory, { starts: [from], until: rebuiltFrom, segmentBytes }, signal);
      const why = lackingFor(from)?.message ?? null;
      if (why === null) rebuiltFrom = from;
      return why;
    },
  };
}
