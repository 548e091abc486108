import { z } from 'zod';
import type { WitnessConnection } from '../../domain/lease.ts';
import { type Statement, rowsOf } from '../connection/statement.ts';

/** The replication connections with this application name. `query` keeps the last command of an idle one. */
export function witnessConnections(applicationName: string): Statement<readonly WitnessConnection[]> {
  return {
    verb: 'list the witnesses',
    text: `
SELECT a.pid || ' ' || a.backend_start AS id, a.query = 'IDENTIFY_SYSTEM' AS "hasVouched"
FROM pg_catalog.pg_stat_activity AS a
WHERE a.application_name = $1 AND a.backend_type = 'walsender'`,
    values: [applicationName],
    read: rowsOf(z.object({ id: z.string(), hasVouched: z.boolean() })),
  };
}
