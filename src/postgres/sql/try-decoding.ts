import * as z from 'zod';
import { type Lsn, formatLsn } from '../../domain/lsn.ts';
import { type Statement, nothing, oneRow } from '../connection/statement.ts';

const plugin = 'test_decoding';
/** With the process id, because the slot of an earlier connection may still exist for a moment. */
const probe = `('slotkeeper_probe_' || pg_catalog.pg_backend_pid())::name`;

/** Fails if slots cannot be tested at all, because PostgreSQL's contrib modules are missing. */
export function loadPlugin(): Statement<null> {
  return {
    verb: `load the contrib module ${plugin} to test the slots`,
    text: `LOAD '${plugin}'`,
    values: [],
    read: nothing,
  };
}

/** A temporary copy of a logical slot, so that decoding does not move the slot itself. */
export function copyToTry(slot: string): Statement<null> {
  return {
    verb: `copy slot ${slot}`,
    text: `SELECT pg_catalog.pg_copy_logical_replication_slot($1::name, ${probe}, true, $2::name)`,
    values: [slot, plugin],
    read: nothing,
  };
}

/**
 * Decodes the waiting changes of the copy up to a position; resolves to their number. Fails if needed catalog rows are
 * gone, as it would for the consumer.
 */
export function tryDecoding(slot: string, upTo: Lsn): Statement<number> {
  return {
    verb: `decode the pending changes of slot ${slot}`,
    text: `
SELECT (count(*) FILTER (WHERE pg_catalog.left(data, 5) NOT IN ('BEGIN', 'COMMI')))::int AS changes
FROM pg_catalog.pg_logical_slot_get_changes(${probe}, $1::pg_lsn, NULL, 'skip-empty-xacts', '1')`,
    values: [formatLsn(upTo)],
    read: (rows) => oneRow(z.object({ changes: z.number() }))(rows).changes,
  };
}
