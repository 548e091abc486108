import * as z from 'zod';
import type { WitnessConnection } from '../../../domain/lease.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** The replication connections whose application name is this prefix and a signature. `query` keeps the last command of an idle one. */
export function witnessConnections(prefix: string): Statement<readonly WitnessConnection[]> {
  return {
    verb: 'list the witnesses',
    text: `
SELECT a.pid || ' ' || a.backend_start AS id, a.query = 'IDENTIFY_SYSTEM' AS "hasVouched",
       pg_catalog.substr(a.application_name, pg_catalog.length($1::text) + 1) AS signature
FROM pg_catalog.pg_stat_activity AS a
WHERE pg_catalog.strpos(a.application_name, $1::text) = 1 AND a.backend_type = 'walsender'`,
    values: [prefix],
    read: rowsOf(z.object({ id: z.string(), signature: z.string(), hasVouched: z.boolean() })),
  };
}
