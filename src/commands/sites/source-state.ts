import * as z from 'zod';
import { oneRow, type Statement } from '../../postgres/connection/statement.ts';

/** What decides whether another server can stream from this one. */
export interface SourceState {
  readonly systemIdentifier: string;
  readonly isStandby: boolean;
  /** The type of the slot with the given name; null = there is no such slot. */
  readonly slotType: string | null;
  /** The slot through which it streams itself; null = none. */
  readonly primarySlotName: string | null;
}

export function sourceState(slot: string | null): Statement<SourceState> {
  const row = z.object({
    systemIdentifier: z.string(),
    isStandby: z.boolean(),
    slotType: z.string().nullable(),
    primarySlotName: z.string().nullable(),
  });
  return {
    verb: "read the server's state",
    text: `
SELECT (SELECT system_identifier::text FROM pg_catalog.pg_control_system()) AS "systemIdentifier",
  pg_catalog.pg_is_in_recovery() AS "isStandby",
  NULLIF(pg_catalog.current_setting('primary_slot_name', true), '') AS "primarySlotName",
  (SELECT slot_type FROM pg_catalog.pg_replication_slots WHERE slot_name = $1) AS "slotType"`,
    values: [slot ?? ''],
    read: oneRow(row),
  };
}
