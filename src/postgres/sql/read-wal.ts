import * as z from 'zod';
import { majorOf } from '../../domain/version.ts';
import { parseLsn } from '../../domain/lsn.ts';
import { type Statement, oneRow } from '../connection/statement.ts';

const row = z.object({
  lsn: z.string().nullable(),
  walFile: z.string().nullable(),
  segmentBytes: z.coerce.number(),
  pageBytes: z.coerce.number(),
  versionNum: z.number(),
});

/** How far a primary has its WAL on disk, its timeline, and the format of the files; null = it is a standby. */
export function walEnd(): Statement<{
  readonly lsn: bigint | null;
  readonly timeline: number | null;
  readonly segmentBytes: number;
  readonly pageBytes: number;
  readonly major: number;
}> {
  return {
    verb: 'read the end of the WAL',
    text: `
SELECT end_lsn::text AS lsn, pg_catalog.pg_walfile_name(end_lsn) AS "walFile",
  pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size')) AS "segmentBytes",
  pg_catalog.current_setting('wal_block_size') AS "pageBytes",
  pg_catalog.current_setting('server_version_num')::int AS "versionNum"
FROM (SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_current_wal_flush_lsn() END AS end_lsn) wal`,
    values: [],
    read: (rows) => {
      const { lsn, walFile, versionNum, ...sizes } = oneRow(row)(rows);
      const timeline = walFile === null ? null : Number.parseInt(walFile.slice(0, 8), 16);
      return { ...sizes, lsn: lsn === null ? null : (parseLsn(lsn) ?? null), timeline, major: majorOf(versionNum) };
    },
  };
}

const pieceRow = z.object({ size: z.number(), contents: z.instanceof(Buffer).nullable() });

/** A part of a WAL file. This form of the function is what pg_rewind's role is granted, too. 58P01 when there is no such file. */
export function readWal(name: string, offset: number, length: number): Statement<Buffer> {
  return {
    verb: `read WAL in ${name}`,
    // After a WAL switch the rest of the file is zeros, which are not worth sending.
    text: `
SELECT pg_catalog.length(piece) AS size,
  CASE WHEN pg_catalog.btrim(piece, pg_catalog.decode('00', 'hex')) <> '' THEN piece END AS contents
FROM (SELECT pg_catalog.pg_read_binary_file($1::text, $2::bigint, $3::bigint, false) AS piece OFFSET 0) file`,
    values: [`pg_wal/${name}`, String(offset), String(length)],
    read: (rows) => {
      const { size, contents } = oneRow(pieceRow)(rows);
      return contents ?? Buffer.alloc(size);
    },
  };
}
