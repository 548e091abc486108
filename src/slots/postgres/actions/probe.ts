import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../base/waiting.ts';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { isMissingRight } from '../../../domain/session-error.ts';
import { templatePlugin } from '../../../domain/template.ts';
import type { UnmadeCheck } from '../../../domain/unmade-check.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hasState } from '../../../postgres/connection/expected-error.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { nothing, type Statement } from '../../../postgres/connection/statement.ts';
import { type LocalServer, ServerError } from '../../../postgres/port.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { quietly } from '../sql/advance-slot.ts';

export interface Prober extends Pick<LocalServer, 'probeSlot'> {
  /** Empty, or why a synchronized copy in this look was not read. */
  unmadeIn(row: LookRow): readonly UnmadeCheck[];
}

const replayPollMs = 200;

/**
 * Reads synchronized copies, each through a temporary copy, which PostgreSQL drops after an error too. `timeoutMs` is the
 * statement timeout in the pool.
 *
 * PostgreSQL synchronizes a copy up to the WAL that the standby has received, and refuses to advance one that is beyond replay.
 * That is no fault, because a promotion replays that WAL first. The temporary copy stands still, so a probe waits for replay to
 * reach it.
 */
export function createProber(pool: Pool, clock: Clock, timeoutMs: number): Prober {
  const refusals = new Map<string, string>();
  /** The slots whose last read has failed or is under way. */
  const suspects = new Set<string>();

  const untilReplayed = async (connection: Connection, name: string, signal: AbortSignal): Promise<void> => {
    const endMs = clock.monotonicMs() + timeoutMs;
    while (await connection.run(isBeyondReplay(), signal)) {
      if (clock.monotonicMs() >= endMs)
        throw new ServerError(`read slot ${name}: replay has not reached its position`, 'timeout', null);
      await pause(clock, replayPollMs, signal);
    }
  };

  const read = async (connection: Connection, name: string, target: Lsn, signal: AbortSignal): Promise<void> => {
    const startedAtMs = clock.monotonicMs();
    suspects.add(name);
    await connection.run(readAndDrop(name, target), signal).catch((error: unknown) => {
      // The timeout bounds the probe, which has read without an error until then. An earlier cancellation proves nothing.
      if (!hasState(error, sqlstate.queryCanceled) || clock.monotonicMs() - startedAtMs < timeoutMs) throw error;
    });
    suspects.delete(name);
  };

  return {
    probeSlot: async ({ name, database, target }, signal) => {
      const probe = async (connection: Connection): Promise<{ readonly readMs: number }> => {
        await connection.run(copyForProbe(name), signal);
        refusals.delete(database);
        try {
          await untilReplayed(connection, name, signal);
          const startedAtMs = clock.monotonicMs();
          await read(connection, name, target, signal);
          return { readMs: clock.monotonicMs() - startedAtMs };
        } catch (error) {
          // After a wait in vain, the temporary copy would stay in the pooled session.
          await connection.close();
          throw error;
        }
      };
      return pool.decode(database, probe, signal).catch((error: unknown) => {
        // PostgreSQL's synchronization needs no such right, so its copy may be sound. That does not clear an earlier failure.
        if (suspects.has(name) || !(error instanceof ServerError) || !isMissingRight(error.sqlstate)) throw error;
        refusals.set(database, error.message);
        return { readMs: 0 };
      });
    },
    unmadeIn: ({ inRecovery, slots, settings }) => {
      const synced = inRecovery ? slots.filter((slot) => slot.synced) : [];
      if (synced.length === 0) return [];
      const lacksRoom =
        slots.filter((slot) => slot.synced || !slot.temporary).length + 2 > settings.maxReplicationSlots;
      const why = lacksRoom
        ? 'reading them needs two free slots; raise max_replication_slots'
        : [...refusals].find(([database]) => synced.some((slot) => slot.database === database))?.[1];
      return why === undefined ? [] : [{ subject: 'synchronized copies', cause: 'not_possible', why }];
    },
  };
}

/** The sessions' search_path is pg_catalog. */
const probeName = `('slotkeeper_probe_' || pg_backend_pid())::name`;
const ofProbe = `FROM pg_replication_slots WHERE slot_name = ${probeName}`;

/** Needs a connection to the slot's database, and PostgreSQL 17. Does nothing on a primary. */
function copyForProbe(name: string): Statement<null> {
  return {
    verb: `make a temporary copy of slot ${name}`,
    text: `
SELECT CASE WHEN pg_is_in_recovery() AND ${quietly(17)}
  THEN pg_copy_logical_replication_slot($1::name, ${probeName}, true, $2::name) END`,
    values: [name, templatePlugin],
    read: nothing,
  };
}

function isBeyondReplay(): Statement<boolean> {
  return {
    verb: 'compare a temporary copy with replay',
    text: `SELECT ${ofProbe} AND pg_is_in_recovery() AND confirmed_flush_lsn > pg_last_wal_replay_lsn()`,
    values: [],
    read: (rows) => rows.length > 0,
  };
}

/** Reads the WAL and the snapshot that the temporary copy needs, up to `target` or the end of replay. */
function readAndDrop(name: string, target: Lsn): Statement<null> {
  return {
    verb: `read a temporary copy of slot ${name}`,
    text: `
SELECT pg_drop_replication_slot(CASE WHEN pg_is_in_recovery() AND ${quietly(17)}
  THEN (pg_replication_slot_advance(slot_name, greatest(confirmed_flush_lsn, $1::pg_lsn))).slot_name ELSE slot_name END)
${ofProbe}`,
    values: [formatLsn(target)],
    read: nothing,
  };
}
