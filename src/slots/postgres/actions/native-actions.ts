import type { Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hasState, unless, unlessTooMuchOutput } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { nothing, type Statement } from '../../../postgres/connection/statement.ts';
import { type LocalServer, ServerError } from '../../../postgres/port.ts';
import { limitPeeks } from '../../../postgres/sql/temp-files.ts';
import { alterReplicationSlot, begin, limitTransactions } from '../sql/alter-replication-slot.ts';
import { changesWait, idleSlotEnd, moveIdleSlot } from '../sql/idle-slot.ts';
import { slotDatabase } from '../sql/slot-database.ts';
import { type Ask, requireMajor } from './required-version.ts';

export type NativeActions = Pick<LocalServer, 'setFailover' | 'moveIdleSlot' | 'isDrained' | 'syncSlots' | 'trySync'>;

export interface NativeConnections {
  readonly ask: Ask;
  /** A connection whose timeout is long enough to decode all WAL from a slot's restart position. */
  readonly patient: (database: string, signal: AbortSignal) => Promise<Connection>;
  /** Without `database` it connects to the configured database. */
  readonly replicationConnection: (signal: AbortSignal, database?: string) => Promise<Connection>;
}

/** A slot that becomes free within this time counts as free. */
const waitForFreeSlotMs = 250;
/** The limit for a slot that is free already. The command writes the slot to disk, which a busy server can take long to do. */
const alterFreeSlotMs = 10_000;

/** What the agent does to support PostgreSQL's own slot synchronisation. */
export function nativeActions({ ask, patient, replicationConnection }: NativeConnections): NativeActions {
  return {
    setFailover: async (slot, signal) => {
      await requireMajor(ask, 17, `set failover of slot ${slot.name}`, signal);
      // In the slot's own database, like everything that acquires a logical slot (see `slotActions`).
      const place = await ask(slotDatabase(slot.name), signal);
      const connection = await replicationConnection(signal, place?.database ?? undefined);
      const isInUse = place?.active === true;
      try {
        await connection.run(limitTransactions(isInUse ? waitForFreeSlotMs : alterFreeSlotMs), signal);
        await connection.run(begin(), signal);
        await connection.run(alterReplicationSlot(slot), signal);
      } catch (error) {
        if (!isInUse || !hasState(error, sqlstate.transactionTimeout)) throw error;
        throw new ServerError(`set failover of slot ${slot.name}: it is in use`, 'refused', sqlstate.objectInUse);
      } finally {
        await connection.close();
      }
    },
    moveIdleSlot: async ({ name, database, from }, signal) => {
      const connection = await patient(database, signal);
      try {
        const end = await connection.run(idleSlotEnd(name), signal);
        if (end === null || (await hasChanges(connection, name, end, signal))) return null;
        const move = (): Promise<bigint | null> =>
          connection.run(moveIdleSlot(name, end, from ?? null), signal).catch(unless(sqlstate.objectInUse, null));
        return await move().catch((error: unknown) => {
          // The consumer has just moved the slot past `end`. The second call moves nothing, and returns the position.
          if (hasState(error, sqlstate.objectNotInPrerequisiteState)) return move();
          throw error;
        });
      } finally {
        await connection.close();
      }
    },
    isDrained: async ({ name, database }, signal) => {
      const connection = await patient(database, signal);
      try {
        const end = await connection.run(idleSlotEnd(name), signal);
        return end !== null && !(await hasChanges(connection, name, end, signal));
      } catch (error) {
        // For example, no slot is free for the copy, test_decoding is not installed, or the slot is invalidated.
        if (error instanceof ServerError && error.sqlstate !== null) return false;
        throw error;
      } finally {
        await connection.close();
      }
    },
    syncSlots: async (signal) => {
      await requireMajor(ask, 17, 'synchronize the slots', signal);
      // From PostgreSQL 19 on the function waits until every slot can be used, which may never happen. The statement
      // timeout ends it; slots synchronised by then stay.
      await ask(syncSlots(), signal).catch(unless(sqlstate.queryCanceled, null));
    },
    trySync: async (signal) => {
      // PostgreSQL logs in first. Only then does it find that its worker is running, or that a slot here is in the way.
      await ask(trySync(), signal).catch(unless(sqlstate.objectNotInPrerequisiteState, null));
    },
  };
}

async function hasChanges(connection: Connection, name: string, end: Lsn, signal: AbortSignal): Promise<boolean> {
  await connection.run(limitPeeks(), signal).catch(unless(sqlstate.insufficientPrivilege, null));
  // Only output can exceed the limit.
  return connection.run(changesWait(name, end), signal).catch(unlessTooMuchOutput(true));
}

/**
 * PostgreSQL 17+, on a standby: runs PostgreSQL's own synchronisation once. Not while its worker runs, because
 * PostgreSQL would refuse that with 55000. A role that may not see other processes (`pg_monitor`) gets this error.
 */
function syncSlots(): Statement<null> {
  return {
    verb: 'synchronize the slots',
    text: `
SELECT pg_catalog.pg_sync_replication_slots()
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity WHERE backend_type = 'slotsync worker')`,
    values: [],
    read: nothing,
  };
}

/** Unlike `syncSlots`, it connects to the primary even while the worker runs, which may itself be waiting for a connection. */
function trySync(): Statement<null> {
  return {
    verb: 'try the slot synchronization',
    text: 'SELECT pg_catalog.pg_sync_replication_slots()',
    values: [],
    read: nothing,
  };
}
