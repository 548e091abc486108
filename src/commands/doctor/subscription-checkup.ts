import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import { synchronyIn } from '../../cluster/sync.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { step } from '../../domain/hints/steps.ts';
import { connect } from '../../postgres/connection/client.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { oneRow, type Statement } from '../../postgres/connection/statement.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';

const row = z.object({
  /** Whether this server has `synchronous_standby_names`. */
  waitsForStandbys: z.boolean(),
  subscriptions: z.array(z.object({ name: z.string(), database: z.string(), synchronousCommit: z.string() })),
});

type SubscriptionCommits = Readonly<z.infer<typeof row>>;

const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 5_000 };
/** The values of `synchronous_commit` that wait for no standby. The catalog keeps them as they were typed. */
const unsynchronized: readonly string[] = ['off', 'false', 'no', '0', 'local'];
const warning = { member: null, subject: 'subscription', state: 'warning' } as const;

/** Subscriptions into a synchronous cluster whose rows a failover can lose. Never rejects. */
export async function subscriptionFindings(
  view: View,
  { postgresql }: AgentConfig,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const isSynchronous = configOf(view)?.lead.synchronousMode === true || synchronyIn(view.consul.keys).kind !== 'off';
  const connection = await connect(localAddress(postgresql), postgresql.credentials, timeouts, signal).catch(
    () => null,
  );
  // A server that does not answer is reported separately.
  if (connection === null) return [];
  try {
    return commitFindings(await connection.run(subscriptionCommits(), signal), { isSynchronous });
  } catch (error) {
    const found = `synchronous_commit of subscriptions could not be checked: ${describeError(error)}`;
    const fix = 'as a superuser: `SELECT subname, subsynccommit FROM pg_subscription;`';
    return isSynchronous ? [{ ...warning, found, fix }] : [];
  } finally {
    await connection.close();
  }
}

/** `isSynchronous`: according to Consul, which also tells a standby. */
export function commitFindings(
  { waitsForStandbys, subscriptions }: SubscriptionCommits,
  { isSynchronous }: { readonly isSynchronous: boolean },
): readonly Finding[] {
  if (!isSynchronous && !waitsForStandbys) return [];
  return subscriptions
    .filter(({ synchronousCommit }) => unsynchronized.includes(synchronousCommit.toLowerCase()))
    .map(({ name, database, synchronousCommit }) => ({
      ...warning,
      found:
        `subscription ${name} in database ${database} has synchronous_commit = ${synchronousCommit}, so it confirms rows to its ` +
        'publisher before a synchronous standby has them; a failover can lose those rows',
      fix: step.synchronizeSubscription(name, database),
    }));
}

/** How the subscriptions of all databases commit. Before PostgreSQL 14 this needs a superuser. */
function subscriptionCommits(): Statement<SubscriptionCommits> {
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
