import { setTimeout as delay } from 'node:timers/promises';
import type { Connection } from '../../../postgres/connection/client.ts';
import { unless } from '../../../postgres/connection/expected-error.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { nothing, type Statement } from '../../../postgres/connection/statement.ts';
import type { LocalServer } from '../../../postgres/port.ts';
import { releaseInvalidated } from '../../../postgres/sql/invalidated-physical.ts';
import { dropSlot, type SlotToDrop } from '../sql/drop-slot.ts';
import { slotDatabase } from '../sql/slot-database.ts';
import type { Advancer } from './advance.ts';
import { slotCreator } from './create.ts';
import type { Ask } from './required-version.ts';

/** A terminated walsender needs a moment to release its slot. */
const attempts = 20;
const pauseMs = 25;

export type SlotActions = Pick<
  LocalServer,
  'createLogicalSlot' | 'createPhysicalSlot' | 'advanceLogicalSlot' | 'advancePhysicalSlot' | 'dropSlot' | 'endReader'
>;

export interface SlotConnections {
  /** For statements that may hang: each running one has its own connection. */
  readonly pool: Pool;
  readonly advance: Advancer['advance'];
  /** For statements that work in any database. */
  readonly database: string;
  /** A connection without a statement timeout: creating a slot waits for other transactions, which may last for hours. */
  readonly patient: (database: string, signal: AbortSignal) => Promise<Connection>;
  /** A connection that the caller closes: an idle one would keep others from dropping its database. */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

/**
 * What is done to single slots over SQL. Each is idempotent; if somebody else has brought about the wanted result
 * meanwhile, that is no error.
 *
 * Everything that acquires a logical slot connects to the slot's own database. A standby that replays DROP DATABASE
 * ends the sessions in that database, and then drops its slots. If a session in another database holds one of them, the
 * startup process fails, and with it the server.
 */
export function slotActions({ pool, advance, database, patient, connect }: SlotConnections): SlotActions {
  return {
    createLogicalSlot: slotCreator(patient),
    createPhysicalSlot: async ({ name }, signal) => {
      await pool.run(database, createPhysicalSlot(name), signal).catch(unless(sqlstate.duplicateObject, null));
    },
    advanceLogicalSlot: (slot, signal) => advance({ ...slot, type: 'logical' }, signal),
    advancePhysicalSlot: (slot, signal) => advance({ ...slot, database, type: 'physical' }, signal),
    endReader: async ({ name }, signal) => {
      await pool.run(database, endReader(name), signal);
    },
    dropSlot: async (slot, signal) => {
      const place = await pool.run(database, slotDatabase(slot.name), signal);
      if (place === null) return true;
      if (slot.ifInvalidated === true)
        return dropInvalidated((statement, until) => pool.run(database, statement, until), slot, signal);
      const drop = async (): Promise<boolean> => {
        if (place.database === null) return pool.run(database, dropSlot(slot), signal);
        const connection = await connect(place.database, signal);
        try {
          return await connection.run(dropSlot(slot), signal);
        } finally {
          await connection.close();
        }
      };
      return (
        drop()
          .catch(unless(sqlstate.objectInUse, false))
          .catch(unless(sqlstate.undefinedObject, true))
          // The database is being dropped with its slots, which the next look shows.
          .catch(unless(sqlstate.undefinedDatabase, false))
          .catch(unless(sqlstate.databaseDropped, false))
      );
    },
  };
}

/** Drops a physical slot only if it is invalidated, even while it is in use. False = it is valid, or its client reconnected first. */
export async function dropInvalidated(ask: Ask, slot: SlotToDrop, signal: AbortSignal): Promise<boolean> {
  if (!(await ask(releaseInvalidated(slot.name), signal))) return false;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    if (await ask(dropSlot(slot), signal).catch(unless(sqlstate.objectInUse, false))) return true;
    await delay(pauseMs, undefined, { signal });
  }
  return false;
}

/** Creates the slot with WAL reserved at once (one without `restart_lsn` cannot be advanced), unless it exists. */
export function createPhysicalSlot(name: string): Statement<null> {
  return {
    verb: `create physical slot ${name}`,
    text: `
SELECT pg_catalog.pg_create_physical_replication_slot($1::name, true)
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = $1::name)`,
    values: [name],
    read: nothing,
  };
}

/** On a standby: ends the walsender that serves the logical slot. */
function endReader(slot: string): Statement<null> {
  return {
    verb: `terminate the walsender of slot ${slot}`,
    text: `
SELECT pg_catalog.pg_terminate_backend(r.pid)
FROM pg_catalog.pg_stat_replication r
JOIN pg_catalog.pg_replication_slots s ON s.active_pid = r.pid
WHERE s.slot_name = $1::name AND s.slot_type = 'logical' AND pg_catalog.pg_is_in_recovery()`,
    values: [slot],
    read: nothing,
  };
}
