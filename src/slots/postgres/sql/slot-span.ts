import * as z from 'zod';
import type { Lsn } from '../../../domain/lsn.ts';
import { rowOrNone, type Statement } from '../../../postgres/connection/statement.ts';

const bytes = z.string().transform(BigInt);
const read = rowOrNone(z.object({ restart: bytes, confirmed: bytes }));

/** The WAL that the next advance of a logical slot reads again; null = the slot does not exist or has no position. */
export function slotSpan(name: string): Statement<{ readonly restart: Lsn; readonly confirmed: Lsn } | null> {
  return {
    verb: `read the position of slot ${name}`,
    text: `
SELECT (restart_lsn - '0/0')::text AS restart, (confirmed_flush_lsn - '0/0')::text AS confirmed
FROM pg_catalog.pg_replication_slots
WHERE slot_name = $1::name AND restart_lsn IS NOT NULL AND confirmed_flush_lsn IS NOT NULL`,
    values: [name],
    read,
  };
}
