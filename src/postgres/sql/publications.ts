import * as z from 'zod';
import { formatLsn, type Lsn, parseLsn } from '../../domain/lsn.ts';
import type { Xid } from '../../domain/xid.ts';
import { type Statement, nothing, oneRow, rowsOf } from '../connection/statement.ts';
import { identifier } from './quote.ts';

export interface Publication {
  readonly name: string;
  /** The transaction that created or last altered it. */
  readonly xmin: Xid;
}

/** The publications of the connection's database, oldest first. */
export function publicationsHere(): Statement<readonly Publication[]> {
  return {
    verb: 'list publications',
    text: 'SELECT p.pubname AS name, p.xmin::text AS xmin FROM pg_catalog.pg_publication p ORDER BY p.oid',
    values: [],
    read: rowsOf(z.object({ name: z.string(), xmin: z.string().transform(Number) })),
  };
}

export interface PublicationList {
  readonly existing: readonly Publication[];
  /** How far the primary had got just after they were listed. */
  readonly walEnd: Lsn;
}

export function progressHere(): Statement<Pick<PublicationList, 'walEnd'>> {
  return {
    verb: 'read the end of the WAL',
    text: 'SELECT pg_catalog.pg_current_wal_insert_lsn()::text AS "walEnd"',
    values: [],
    read: oneRow(z.object({ walEnd: z.string().transform((text) => parseLsn(text) ?? 0n) })),
  };
}

const copy = `('slotkeeper_peek_' || pg_catalog.pg_backend_pid())::name`;

/** A temporary copy of the slot, so that its consumer can connect meanwhile. It ends with the connection. Needs PostgreSQL 12. */
export function copyToPeek(slot: string): Statement<null> {
  return {
    verb: `copy slot ${slot}`,
    text: `SELECT pg_catalog.pg_copy_logical_replication_slot($1::name, ${copy}, true)`,
    values: [slot],
    read: nothing,
  };
}

/** Decodes the first messages of that copy as its consumer would. Throws 42704 where the publication did not exist yet. */
export function peekPublication(publication: string, upTo: Lsn): Statement<null> {
  return {
    verb: `decode with publication ${publication}`,
    text: `
SELECT count(*) AS slotkeeper_publication_check
FROM pg_catalog.pg_logical_slot_peek_binary_changes(${copy}, $2::pg_lsn, 10000,
  'proto_version', '1', 'publication_names', $1::text)`,
    values: [identifier(publication), formatLsn(upTo)],
    read: nothing,
  };
}
