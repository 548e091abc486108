import * as z from 'zod';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** How far a replication tool has applied the changes of another server. */
export interface ReplicationOrigin {
  readonly name: string;
  /** A position on that server; null = nothing has been applied. */
  readonly remoteLsn: string | null;
}

/** Without the origins of subscriptions, whose names are reserved. */
export function replicationOrigins(): Statement<readonly ReplicationOrigin[]> {
  return {
    verb: 'read the replication origins',
    text: `
SELECT o.roname AS name, s.remote_lsn::text AS "remoteLsn"
FROM pg_catalog.pg_replication_origin AS o
  LEFT JOIN pg_catalog.pg_replication_origin_status AS s ON s.local_id = o.roident
WHERE o.roname !~ '^pg_' ORDER BY o.roident`,
    values: [],
    read: rowsOf(z.object({ name: z.string(), remoteLsn: z.string().nullable() })),
  };
}

export function createOrigin({ name }: ReplicationOrigin): Statement<null> {
  return {
    verb: `create the replication origin ${name}`,
    text: 'SELECT pg_catalog.pg_replication_origin_create($1) WHERE pg_catalog.pg_replication_origin_oid($1) IS NULL',
    values: [name],
    read: () => null,
  };
}

export function advanceOrigin(name: string, remoteLsn: string): Statement<null> {
  return {
    verb: `advance the replication origin ${name}`,
    text: 'SELECT pg_catalog.pg_replication_origin_advance($1, $2::pg_catalog.pg_lsn)',
    values: [name, remoteLsn],
    read: () => null,
  };
}
