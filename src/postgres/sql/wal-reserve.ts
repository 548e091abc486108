import * as z from 'zod';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { templatePrefix } from '../../domain/template.ts';
import type { HeldReserve } from '../../domain/wal-skip.ts';
import { nothing, oneRow, type Statement } from '../connection/statement.ts';

/** This setting records the reserve beside `wal_keep_size`, so that every copy of `postgresql.auto.conf` has both. */
export const reserveSetting = 'slotkeeper.wal_reserve';

export interface ReserveRecord extends HeldReserve {
  /** `wal_keep_size` before the reserve. */
  readonly formerBytes: bigint;
  /** Whether that value had been set by ALTER SYSTEM. */
  readonly wasAltered: boolean;
}

export function formatReserve({
  until,
  bytes,
  limitBytes,
  sinceWallMs,
  formerBytes,
  wasAltered,
}: ReserveRecord): string {
  return `v1 until=${until} bytes=${bytes} limit=${limitBytes} since=${sinceWallMs} former=${formerBytes} altered=${wasAltered}`;
}

/** Undefined = no reserve, or one in another format. */
export function parseReserve(text: string): ReserveRecord | undefined {
  const match = /^v1 until=(\d+) bytes=(\d+) limit=(\d+) since=(\d+) former=(\d+) altered=(true|false)$/.exec(text);
  if (match === null) return undefined;
  const [until = 0n, bytes = 0n, limitBytes = 0n, since = 0n, formerBytes = 0n] = match.slice(1, 6).map(BigInt);
  return { until, bytes, limitBytes, sinceWallMs: Number(since), formerBytes, wasAltered: match[6] === 'true' };
}

const size = z.string().transform(BigInt);
const sizeOf = (name: string): string => `pg_catalog.pg_size_bytes(pg_catalog.current_setting('${name}', true))`;

/** `max_slot_wal_keep_size`; negative = unlimited. */
export function slotLimitBytes(): Statement<bigint> {
  return {
    verb: 'read max_slot_wal_keep_size',
    text: `SELECT coalesce(${sizeOf('max_slot_wal_keep_size')}, -1) AS bytes`,
    values: [],
    read: (rows) => oneRow(z.object({ bytes: size }))(rows).bytes,
  };
}

const keepRow = z.object({ keepBytes: size, segmentBytes: z.number(), altered: z.string(), record: z.string() });
/** `altered` (`wal_keep_size`) and `record` are as in `postgresql.auto.conf`, reloaded or not; empty = not there. */
export type KeepSettings = z.infer<typeof keepRow>;

export function keepSettings(): Statement<KeepSettings> {
  return {
    verb: 'read wal_keep_size',
    text: `
SELECT ${sizeOf('wal_keep_size')} AS "keepBytes", ${sizeOf('wal_segment_size')}::int AS "segmentBytes",
  coalesce(max(setting) FILTER (WHERE name = 'wal_keep_size'), '') AS altered,
  coalesce(max(setting) FILTER (WHERE name = '${reserveSetting}'), '') AS record
FROM pg_catalog.pg_file_settings WHERE sourcefile LIKE '%/postgresql.auto.conf'`,
    values: [],
    read: oneRow(keepRow),
  };
}

/** Before PostgreSQL 17, ALTER SYSTEM accepts a custom setting only if the session knows it. */
export function declareReserveSetting(): Statement<null> {
  return { verb: `declare ${reserveSetting}`, text: `SET ${reserveSetting} = ''`, values: [], read: nothing };
}

/** Whether ALTER SYSTEM cannot change `wal_keep_size`: the command line sets it, or an error in a file makes a reload apply nothing. */
export function isKeepSizeFixed(): Statement<boolean> {
  return {
    verb: 'check whether wal_keep_size can be changed',
    text: `
SELECT EXISTS (SELECT FROM pg_catalog.pg_settings WHERE name = 'wal_keep_size' AND source = 'command line')
  OR coalesce(pg_catalog.bool_or(error IS NOT NULL) AND NOT pg_catalog.bool_or(applied), false) AS "isFixed"
FROM pg_catalog.pg_file_settings`,
    values: [],
    read: (rows) => oneRow(z.object({ isFixed: z.boolean() }))(rows).isFixed,
  };
}

/** A consumer's slot that the settings in effect would invalidate after a skip past `beyond`; null = none. */
export function slotLostBySkip(beyond: Lsn): Statement<string | null> {
  const segmentOf = (lsn: string): string => `pg_catalog.div(${lsn} - '0/0', segment)`;
  return {
    verb: 'check that the slots survive the WAL skip',
    text: `
SELECT pg_catalog.min(slot_name::text) AS slot FROM pg_catalog.pg_replication_slots,
  (SELECT ${sizeOf('max_slot_wal_keep_size')} AS most, ${sizeOf('wal_keep_size')} AS kept, ${sizeOf('wal_segment_size')} AS segment) sizes
WHERE slot_type = 'logical' AND NOT temporary AND pg_catalog.strpos(slot_name, $2) <> 1 AND most >= 0
  AND ${segmentOf('$1::pg_catalog.pg_lsn')} >= ${segmentOf('restart_lsn')} + greatest(most, kept) / segment`,
    values: [formatLsn(beyond), templatePrefix],
    read: (rows) => oneRow(z.object({ slot: z.string().nullable() }))(rows).slot,
  };
}
