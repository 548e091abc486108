import * as z from 'zod';
import type { Lsn } from '../../../domain/lsn.ts';
import { nothing, oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import { identifier } from '../../../postgres/sql/quote.ts';
import { catalogTables } from './drill-facts.ts';

/** A temporary slot, which ends with its connection and with any error on it. */
export interface TemporaryCopy {
  readonly name: string;
  readonly confirmedLsn: Lsn;
}

/** Loads the plugin. It does not acquire the original, whose consumer stays connected. */
export function copyForDrill(slot: string, copy: string, plugin: string): Statement<TemporaryCopy> {
  return {
    verb: `copy slot ${slot}`,
    text: `
SELECT slot_name::text AS name, (lsn - '0/0')::text AS "confirmedLsn"
FROM pg_catalog.pg_copy_logical_replication_slot($1::name, $2::name, true, $3::name)`,
    values: [slot, copy, plugin],
    read: oneRow(z.object({ name: z.string(), confirmedLsn: z.string().transform(BigInt) })),
  };
}

/** Lowers the session's `temp_file_limit`, if the role may. It never raises it. */
export function limitTempFiles(bytes: number, major: number): Statement<null> {
  const maySet =
    major < 15 ? `current_setting('is_superuser')::boolean` : `has_parameter_privilege('temp_file_limit', 'SET')`;
  return {
    verb: 'limit temporary files',
    text: `
SELECT set_config(name, least(nullif(setting::bigint, -1), max_val::bigint, $1::bigint)::text, false)
FROM pg_catalog.pg_settings WHERE name = 'temp_file_limit' AND ${maySet}`,
    values: [String(Math.ceil(bytes / 1_024))],
    read: nothing,
  };
}

/** pgoutput converts text for the client, and text in a SQL_ASCII database need not be valid UTF-8. */
export function withoutConversion(): Statement<null> {
  return {
    verb: 'set the client encoding',
    text: `SELECT set_config('client_encoding', 'SQL_ASCII', false) WHERE current_setting('server_encoding') = 'SQL_ASCII'`,
    values: [],
    read: nothing,
  };
}

// The statements below are for the throw-away server only.

/** For a slot that PostgreSQL has invalidated: throws the error that its consumer would get. */
export function peekOnce(slot: string): Statement<null> {
  return {
    verb: 'decode',
    text: 'SELECT count(*) FROM pg_catalog.pg_logical_slot_peek_binary_changes($1::name, NULL, 1)',
    values: [slot],
    read: nothing,
  };
}

/** The commands that end the prepared transactions of this database. Decoding would wait for their locks. */
export function rollbackCommands(): Statement<readonly string[]> {
  return commands(
    'list prepared transactions',
    `SELECT format('ROLLBACK PREPARED %L', gid) AS command FROM pg_catalog.pg_prepared_xacts WHERE database = current_database()`,
  );
}

export function vacuumCommands(): Statement<readonly string[]> {
  return commands(
    'list the catalogs',
    `SELECT 'VACUUM (SKIP_LOCKED, PARALLEL 0) ' || string_agg(oid::regclass::text, ', ') AS command FROM (${catalogTables}) AS tables`,
  );
}

function commands(verb: string, text: string): Statement<readonly string[]> {
  const read = rowsOf(z.object({ command: z.string() }));
  return { verb, text, values: [], read: (rows) => read(rows).map(({ command }) => command) };
}

export function listedCommand(text: string): Statement<null> {
  return { verb: `run ${text.split(' ', 1).join('')}`, text, values: [], read: nothing };
}

/** Event triggers run code of the users, which could reach other servers. `ALTER EVENT TRIGGER` needs a name for each. */
export function disableEventTriggers(): Statement<null> {
  return {
    verb: 'disable event triggers',
    text: `UPDATE pg_catalog.pg_event_trigger SET evtenabled = 'D'`,
    values: [],
    read: nothing,
  };
}

/** The row makes pgoutput look up its publications. The message is delivered whatever they contain. */
export function writeTestTransaction(schema: string): Statement<null> {
  const name = identifier(schema);
  return {
    verb: 'write a test transaction',
    text: `
DO $$ BEGIN
  CREATE SCHEMA ${name};
  CREATE TABLE ${name}.test (id int) USING heap;
  INSERT INTO ${name}.test VALUES (1);
  PERFORM pg_catalog.pg_logical_emit_message(true, 'slotkeeper_drill', '');
END $$`,
    values: [],
    read: nothing,
  };
}

/** The transaction that created the schema, and a position after its commit. */
export function testTransaction(schema: string): Statement<{ readonly xid: number; readonly end: Lsn }> {
  return {
    verb: 'identify the test transaction',
    text: `
SELECT xmin::text AS xid, (pg_current_wal_flush_lsn() - '0/0')::text AS "end"
FROM pg_catalog.pg_namespace WHERE nspname = $1::name`,
    values: [schema],
    read: oneRow(z.object({ xid: z.string().transform(Number), end: z.string().transform(BigInt) })),
  };
}

/** Where a promoted server's replay ended. */
export function endOfReplay(): Statement<Lsn> {
  return {
    verb: 'read the end of the replay',
    text: `SELECT (pg_catalog.pg_last_wal_replay_lsn() - '0/0')::text AS "end"`,
    values: [],
    read: (rows) => oneRow(z.object({ end: z.string().transform(BigInt) }))(rows).end,
  };
}
