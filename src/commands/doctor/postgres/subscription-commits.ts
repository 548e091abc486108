import * as z from 'zod';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';

const row = z.object({
  /** Whether this server has `synchronous_standby_names`. */
  waitsForStandbys: z.boolean(),
  subscriptions: z.array(z.object({ name: z.string(), database: z.string(), synchronousCommit: z.string() })),
});

export type SubscriptionCommits = Readonly<z.infer<typeof row>>;

/** How the subscriptions of all databases commit. Before PostgreSQL 14 this needs a superuser. */
export function subscriptionCommits(): Statement<SubscriptionCommits> {
  return {
    verb: 'read synchronous_commit of subscriptions',
    text: `
SELECT pg_catalog.current_setting('synchronous_standby_names') <> '' AS "waitsForStandbys",
  coalesce(pg_catalog.json_agg(pg_catalog.json_build_object(
    'name', pg_catalog.quote_ident(s.subname), 'database', d.datname, 'synchronousCommit', s.subsynccommit)
    ORDER BY d.datname, s.subname), '[]') AS subscriptions
FROM pg_catalog.pg_subscription AS s JOIN pg_catalog.pg_database AS d ON d.oid = s.subdbid`,
    values: [],
    read: oneRow(row),
  };
}
