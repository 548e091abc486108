import * as z from 'zod';
import { nothing, oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import { identifier, literal } from '../../../postgres/sql/quote.ts';

/** A subscription of this database. */
export interface Subscription {
  readonly name: string;
  readonly enabled: boolean;
  /** Null = it has none. */
  readonly slot: string | null;
  /** With its password, if it has one. Null = it uses a foreign server. */
  readonly conninfo: string | null;
  /** PostgreSQL 19: the foreign server whose options say where it reads from. */
  readonly server: { readonly name: string; readonly options: Readonly<Record<string, string>> } | null;
  /** The process that receives changes from a server now; null = there is none. */
  readonly receiver: number | null;
}

const row: z.ZodType<Subscription> = z.object({
  name: z.string(),
  enabled: z.boolean(),
  slot: z.string().nullable(),
  conninfo: z.string().nullable(),
  server: z.object({ name: z.string(), options: z.record(z.string(), z.string()) }).nullable(),
  receiver: z.number().nullable(),
});

/** The databases of this server with subscriptions; null = it is a standby, where no subscription runs. */
export function subscribedDatabases(): Statement<readonly string[] | null> {
  return {
    verb: 'list subscriptions',
    text: `
SELECT pg_catalog.pg_is_in_recovery() AS standby, (
  SELECT coalesce(pg_catalog.json_agg(d.datname ORDER BY d.datname), '[]')
  FROM pg_catalog.pg_database AS d
  WHERE EXISTS (SELECT FROM pg_catalog.pg_subscription AS s WHERE s.subdbid = d.oid)) AS databases`,
    values: [],
    read: (rows) => {
      const { standby, databases } = oneRow(z.object({ standby: z.boolean(), databases: z.array(z.string()) }))(rows);
      return standby ? null : databases;
    },
  };
}

/**
 * Needs a superuser: connection strings hold passwords (42501 for others). `subserver` is a column from 19 on, `leader_pid` from 16.
 * A worker sets its message times at its start, so only `received_lsn` shows that it has connected.
 */
export function subscriptionsHere(): Statement<readonly Subscription[]> {
  return {
    verb: 'read subscriptions',
    text: `
SELECT s.subname AS name, s.subenabled AS enabled, s.subslotname AS slot, s.subconninfo AS conninfo,
  CASE WHEN f.oid IS NOT NULL THEN pg_catalog.json_build_object('name', f.srvname, 'options', (
    SELECT coalesce(pg_catalog.json_object_agg(option_name, option_value), '{}')
    FROM pg_catalog.pg_options_to_table(f.srvoptions))) END AS server,
  (SELECT w.pid FROM pg_catalog.pg_stat_subscription AS w
    WHERE w.subid = s.oid AND w.relid IS NULL AND w.received_lsn IS NOT NULL
      AND pg_catalog.to_jsonb(w) ->> 'leader_pid' IS NULL) AS receiver
FROM pg_catalog.pg_subscription AS s
  JOIN pg_catalog.pg_database AS d ON d.oid = s.subdbid AND d.datname = pg_catalog.current_database()
  LEFT JOIN pg_catalog.pg_foreign_server AS f ON f.oid = (pg_catalog.to_jsonb(s) ->> 'subserver')::oid
ORDER BY s.subname`,
    values: [],
    read: rowsOf(row),
  };
}

/** The text contains the connection string: only for a connection whose statements are kept secret. */
export function setSubscriptionConnection(name: string, conninfo: string): Statement<null> {
  return {
    verb: `change the connection of subscription ${name}`,
    text: `ALTER SUBSCRIPTION ${identifier(name)} CONNECTION ${literal(conninfo)}`,
    values: [],
    read: nothing,
  };
}

/** Makes the server connect as a subscription would. Only for a transaction that is never committed, with secret statements. */
export function trySubscription(conninfo: string): Statement<null> {
  return {
    verb: 'test a connection',
    text: `
CREATE SUBSCRIPTION slotkeeper_connection_test CONNECTION ${literal(conninfo)} PUBLICATION slotkeeper_connection_test
WITH (create_slot = false, enabled = false, copy_data = false, slot_name = NONE)`,
    values: [],
    read: nothing,
  };
}

/** Sets options of a foreign server, and drops those whose value is null. Others stay as they are. */
export function setServerOptions(
  { name, options }: NonNullable<Subscription['server']>,
  wanted: Readonly<Record<string, string | null>>,
): Statement<null> {
  const changes = Object.entries(wanted).flatMap(([option, value]) => {
    const isThere = Object.hasOwn(options, option);
    if (value === null) return isThere ? [`DROP ${identifier(option)}`] : [];
    return [`${isThere ? 'SET' : 'ADD'} ${identifier(option)} ${literal(value)}`];
  });
  return {
    verb: `change the foreign server ${name}`,
    text: `ALTER SERVER ${identifier(name)} OPTIONS (${changes.join(', ')})`,
    values: [],
    read: nothing,
  };
}
