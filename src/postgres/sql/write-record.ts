import * as z from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import { oneRow, type Statement } from '../connection/statement.ts';

const row = z.object({ before: z.string().transform(parseLsn).pipe(z.bigint()) });

/**
 * Writes the commit record of a transaction that has changed nothing: a few dozen bytes. It does not wait for synchronous
 * standbys, and is flushed within `wal_writer_delay`. The result is a position before that record, so a standby that is past it has
 * received WAL since this call.
 */
export function writeRecord(): Statement<Lsn> {
  return {
    verb: 'write a WAL record',
    text: `
SELECT pg_catalog.set_config('synchronous_commit', 'local', true), pg_catalog.txid_current(),
  pg_catalog.pg_current_wal_insert_lsn() AS before`,
    values: [],
    read: (rows) => oneRow(row)(rows).before,
  };
}
