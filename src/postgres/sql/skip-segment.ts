import * as z from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import { type Statement, nothing, oneRow } from '../connection/statement.ts';

const end = z.object({ at: z.string().transform((text) => parseLsn(text) ?? 0n) });

/** On a primary: the position of the next record. */
export function endOfWal(): Statement<Lsn> {
  return {
    verb: 'read the end of the WAL',
    text: 'SELECT pg_catalog.pg_current_wal_insert_lsn() AS at',
    values: [],
    read: (rows) => oneRow(end)(rows).at,
  };
}

/**
 * On a primary: switches to the next WAL segment; resolves to the new end of WAL. `pg_switch_wal()` does nothing in a
 * segment without a record, so a restore point is written first. Consumers do not see it, unlike a logical message.
 */
export function skipSegment(): Statement<Lsn> {
  return {
    verb: 'switch to the next WAL segment',
    text: `
WITH marked AS (SELECT pg_catalog.pg_create_restore_point('slotkeeper: past the positions of consumers') AS at),
  switched AS (SELECT pg_catalog.pg_switch_wal() AS at FROM marked WHERE at IS NOT NULL)
SELECT pg_catalog.pg_current_wal_insert_lsn() AS at FROM switched WHERE at IS NOT NULL`,
    values: [],
    read: (rows) => oneRow(end)(rows).at,
  };
}

/** PostgreSQL 12+, superusers: segments that this session makes are written once, not twice. */
export function withoutZeroedSegments(): Statement<null> {
  return { verb: 'disable wal_init_zero', text: 'SET wal_init_zero = off', values: [], read: nothing };
}

/** On a primary: the timeline on which it writes. */
export function currentTimeline(): Statement<number> {
  return {
    verb: 'read the current timeline',
    text: 'SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()) AS file',
    values: [],
    read: (rows) => Number.parseInt(oneRow(z.object({ file: z.string() }))(rows).file.slice(0, 8), 16),
  };
}
