import type { Clock } from '../../../base/clock.ts';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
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

/** The role, `pg_hba.conf` or a connection limit. PostgreSQL's synchronization needs no such login, so its copy may be sound. */
const refusedLogin = /^(28|42501|53300)/;

/** Reads synchronized copies. `timeoutMs` is the statement timeout in the pool. */
export function createProber(pool: Pool, clock: Clock, timeoutMs: number): Prober {
  const refusals = new Map<string, string>();
  return {
    probeSlot: async ({ name, database, target }, signal) => {
      let startedAtMs: number | null = null;
      const probe = (connection: Connection): Promise<null> => {
        startedAtMs = clock.monotonicMs();
        refusals.delete(database);
        return connection.run(probeSlot(name, target), signal);
      };
      return pool.decode(database, probe, signal).catch((error: unknown) => {
        if (startedAtMs === null && error instanceof ServerError && refusedLogin.test(error.sqlstate ?? '')) {
          refusals.set(database, error.message);
          return null;
        }
        // The timeout bounds the probe, which has read without an error until then. An earlier cancellation proves nothing.
        if (hasState(error, sqlstate.queryCanceled) && clock.monotonicMs() - (startedAtMs ?? Infinity) >= timeoutMs)
          return null;
        throw error;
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

/**
 * Reads the WAL and the snapshot that a standby's slot needs, up to `target` or the end of replay. It advances a temporary copy,
 * which PostgreSQL drops after an error too. Needs a connection to the slot's database, and PostgreSQL 17.
 */
function probeSlot(name: string, target: Lsn): Statement<null> {
  return {
    verb: `read a temporary copy of slot ${name}`,
    // The session's search_path is pg_catalog.
    text: `
SELECT CASE WHEN pg_is_in_recovery() AND ${quietly(17)} THEN (
  SELECT pg_drop_replication_slot((pg_replication_slot_advance(c.slot_name, greatest(c.lsn, $2::pg_lsn))).slot_name)::text
  FROM pg_copy_logical_replication_slot($1::name, ('slotkeeper_probe_' || pg_backend_pid())::name, true, $3::name) c) END`,
    values: [name, formatLsn(target), templatePlugin],
    read: nothing,
  };
}
