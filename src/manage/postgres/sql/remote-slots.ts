import * as z from 'zod';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import type { RemoteSlot, RemoteSlots, RemoteStandbyEnd } from '../../../domain/remote-slots.ts';
import { oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import { physicalInvalidation } from '../../../postgres/sql/invalidated-physical.ts';
import { mayExecute } from '../../../postgres/sql/may-execute.ts';

const lsn = z.string().nullish();
const xid = z.coerce.number().nullish();
/** Columns that the server's version does not have are absent. */
const slotRow = z.object({
  slot_name: z.string(),
  slot_type: z.enum(['logical', 'physical']),
  database: z.string().nullish(),
  plugin: z.string().nullish(),
  two_phase: z.boolean().nullish(),
  two_phase_at: z.string().nullish(),
  confirmed_flush_lsn: lsn,
  restart_lsn: lsn,
  catalog_xmin: xid,
  wal_status: z.string().nullish(),
  physical_invalidation: z.string().nullish(),
  conflicting: z.boolean().nullish(),
  invalidation_reason: z.string().nullish(),
});

const answerRow = z.object({
  systemIdentifier: z.string(),
  inRecovery: z.boolean(),
  end: z.string().nullable(),
  timeline: z.string().nullable(),
  slots: z.string(),
  setting: z.string(),
});

/** The identity of the server, and its slots. */
export interface RemoteAnswer {
  readonly systemIdentifier: string;
  readonly answer: RemoteSlots | RemoteStandbyEnd;
}

/**
 * All slots but temporary ones, on a server of any version. One statement, because the address may lead to the present
 * primary, and another statement could reach another server. The end of the WAL is read before the slots.
 */
export function remoteSlots(): Statement<RemoteAnswer> {
  return {
    verb: 'read the slots',
    text: `
SELECT (SELECT system_identifier::text FROM pg_catalog.pg_control_system()) AS "systemIdentifier",
  pg_catalog.pg_is_in_recovery() AS "inRecovery",
  CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_current_wal_lsn()
    ELSE greatest(pg_catalog.pg_last_wal_receive_lsn(), pg_catalog.pg_last_wal_replay_lsn()) END::text AS "end",
  CASE WHEN NOT pg_catalog.pg_is_in_recovery()
    THEN pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8) END AS timeline,
  (SELECT coalesce(pg_catalog.jsonb_agg(pg_catalog.to_jsonb(s)
      || pg_catalog.jsonb_build_object('physical_invalidation', ${physicalInvalidation})), '[]')::text
    FROM pg_catalog.pg_replication_slots s WHERE NOT s.temporary) AS slots,
  pg_catalog.current_setting('synchronous_standby_names') AS setting`,
    values: [],
    read: (rows) => {
      const { systemIdentifier, inRecovery, end, timeline, slots, setting } = oneRow(answerRow)(rows);
      if (inRecovery || end === null || timeline === null)
        return { systemIdentifier, answer: { standbyEnd: lsnOf(end) } };
      const found = rowsOf(slotRow)(JSON.parse(slots) as unknown[]);
      return {
        systemIdentifier,
        answer: {
          timeline: Number.parseInt(timeline, 16),
          end: lsnOf(end) ?? 0n,
          ...ofBothTypes(found),
          ...(setting.trim() === '' ? {} : { synchronousStandbyNames: setting }),
        },
      };
    },
  };
}

type SlotRow = z.infer<typeof slotRow>;

function ofBothTypes(slots: readonly SlotRow[]): Pick<RemoteSlots, 'logical' | 'physical'> {
  return {
    logical: slots.flatMap((slot) =>
      slot.slot_type === 'physical' || slot.database == null || slot.plugin == null
        ? []
        : [{ ...common(slot), database: slot.database, plugin: slot.plugin, ...twoPhaseOf(slot) }],
    ),
    physical: new Map(
      slots
        .filter(({ slot_type: type }) => type === 'physical')
        .map((slot) => [slot.slot_name, slot.physical_invalidation == null ? (slot.catalog_xmin ?? null) : null]),
    ),
  };
}

/** The column `two_phase_at` came with PostgreSQL 18. */
function twoPhaseOf(slot: SlotRow): Pick<RemoteSlot, 'twoPhase' | 'twoPhaseAt'> {
  const twoPhaseAt = slot.two_phase === true ? lsnOf(slot.two_phase_at) : null;
  return { twoPhase: slot.two_phase ?? false, ...(twoPhaseAt === null ? {} : { twoPhaseAt }) };
}

function common(slot: SlotRow) {
  const invalidation = slot.invalidation_reason ?? (slot.conflicting === true ? 'conflicting' : null);
  return {
    type: 'logical',
    name: slot.slot_name,
    confirmedFlushLsn: lsnOf(slot.confirmed_flush_lsn),
    restartLsn: lsnOf(slot.restart_lsn),
    catalogXmin: slot.catalog_xmin ?? null,
    invalidation: invalidation ?? (slot.wal_status === 'lost' ? 'wal_removed' : null),
  } as const;
}

function lsnOf(text: string | null | undefined): Lsn | null {
  return text == null ? null : (parseLsn(text) ?? null);
}

/**
 * Whether this role may call `pg_log_standby_snapshot()` (PostgreSQL 16 and later). Asked separately, because
 * PostgreSQL refuses a statement with that call as soon as it is planned.
 */
export function mayLogSnapshot(): Statement<boolean> {
  return mayExecute('pg_log_standby_snapshot()');
}
