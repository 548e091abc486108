import * as z from 'zod';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const walsender = z.object({ pid: z.number(), applicationName: z.string(), slotName: z.string().nullable() });
export type Walsender = z.infer<typeof walsender>;

/** The walsenders that do not serve a logical slot: those of standbys and backups. */
export function physicalWalsenders(): Statement<readonly Walsender[]> {
  return {
    verb: 'list the walsenders',
    text: `
SELECT r.pid, coalesce(r.application_name, '') AS "applicationName", s.slot_name AS "slotName"
FROM pg_catalog.pg_stat_replication AS r
LEFT JOIN pg_catalog.pg_replication_slots AS s ON s.active_pid = r.pid
WHERE s.slot_type IS DISTINCT FROM 'logical'`,
    values: [],
    read: rowsOf(walsender),
  };
}
