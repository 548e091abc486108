import * as z from 'zod';
import { rowOrNone, type Statement } from '../../../postgres/connection/statement.ts';

/** `database` null = the slot belongs to none: a physical one, or one whose database is gone. */
export interface SlotPlace {
  readonly database: string | null;
  readonly active: boolean;
}

/** Null = there is no such slot. Asked without touching the slot. */
export function slotDatabase(name: string): Statement<SlotPlace | null> {
  return {
    verb: `read the database of slot ${name}`,
    text: 'SELECT database::text, active FROM pg_catalog.pg_replication_slots WHERE slot_name = $1::name',
    values: [name],
    read: rowOrNone(z.object({ database: z.string().nullable(), active: z.boolean() })),
  };
}
