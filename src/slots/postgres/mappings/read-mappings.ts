import type { Lsn } from '../../../domain/lsn.ts';
import { recordHeaderBytes } from '../../../postgres/wal/wal-record.ts';
import { type RecordKind, recordsBetween, UnreadableWal } from '../../../postgres/wal/wal-scan.ts';
import type { WalSource } from '../../../postgres/wal/wal-source.ts';

/** What one WAL record writes into a file in `pg_logical/mappings`. */
export interface MappingPart {
  readonly file: string;
  readonly offset: number;
  readonly contents: Buffer;
}

export interface Mappings {
  readonly parts: readonly MappingPart[];
  /** Why the parts are not sufficient for a slot with one of the given restart positions; null = they are. */
  readonly lackingFor: (restartLsn: Lsn) => UnreadableWal | null;
}

/** `XLOG_HEAP2_REWRITE`. */
const rewriteRecord: RecordKind = (resource, info) => resource === 9 && info === 0x00;
/** The lengths of the headers that can precede a record's data, by their first byte: top-level transaction and origin. */
const optionalHeaders: ReadonlyMap<number | undefined, number> = new Map([
  [252, 5],
  [253, 3],
]);
const longDataMark = 254;
/** The sizes of `xl_heap_rewrite_mapping` and `LogicalRewriteMappingData`. */
const fixedBytes = 40;
const entryBytes = 36;

/**
 * Reads the rewrite mappings for slots that restart at `starts` from the WAL before `until`. A server deletes the files that its
 * own slots do not need, but all that a slot needs was logged in the WAL that it retains (FACTS 2). Unreadable WAL affects only
 * the slots that restart before it.
 */
export async function readMappings(
  wal: WalSource,
  starts: readonly Lsn[],
  until: Lsn,
  signal?: AbortSignal,
): Promise<Mappings> {
  const parts: MappingPart[] = [];
  const newestFirst = [...new Set(starts)].filter((start) => start < until).sort((a, b) => (a < b ? 1 : -1));
  for (const [index, from] of newestFirst.entries()) {
    const range = { from, until: newestFirst[index - 1] ?? until };
    try {
      for await (const { lsn, bytes } of recordsBetween(wal, range, rewriteRecord, signal))
        parts.push(partIn(bytes, lsn));
    } catch (error) {
      if (!(error instanceof UnreadableWal)) throw error;
      return { parts, lackingFor: (restartLsn) => (restartLsn <= from ? error : null) };
    }
  }
  return { parts, lackingFor: () => null };
}

function partIn(record: Buffer, lsn: Lsn): MappingPart {
  let at = recordHeaderBytes;
  while (optionalHeaders.has(record[at])) at += optionalHeaders.get(record[at]) ?? 0;
  const data = record.subarray(at + (record[at] === longDataMark ? 5 : 2));
  if (data.length < fixedBytes || data.length !== fixedBytes + data.readUInt32LE(24) * entryBytes)
    throw new UnreadableWal(lsn);
  const hex = (offset: number): string => data.readUInt32LE(offset).toString(16);
  const [mappedXid, database, relation] = [hex(0), hex(4), hex(8)];
  const rewriteStart = `${hex(36)}_${hex(32)}`.toUpperCase();
  return {
    file: ['map', database, relation, rewriteStart, mappedXid, record.readUInt32LE(4).toString(16)].join('-'),
    offset: Number(data.readBigUInt64LE(16)),
    contents: data.subarray(fixedBytes),
  };
}
