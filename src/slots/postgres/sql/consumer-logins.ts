import * as z from 'zod';
import type { ConsumerLogin } from '../../../domain/consumer-login.ts';
import type { HbaRule } from '../../../postgres/conf/hba-rules.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const login = z.object({
  slot: z.string(),
  role: z.string(),
  database: z.string(),
  address: z.string().nullable(),
  isTls: z.boolean(),
  isGss: z.boolean(),
  method: z.null(),
});

/** The consumers that stream now, without their methods. A role without `pg_monitor` sees none. */
export function connectedConsumers(): Statement<readonly ConsumerLogin[]> {
  return {
    verb: "read the consumers' logins",
    text: `
SELECT s.slot_name AS slot, pg_get_userbyid(a.usesysid) AS role, s.database, host(a.client_addr) AS address,
  a.ssl AS "isTls", coalesce((to_jsonb(a) ->> 'gss_enc')::boolean, false) AS "isGss", NULL AS method
FROM pg_replication_slots s JOIN pg_stat_get_activity(NULL) a ON a.pid = s.active_pid
WHERE s.slot_type = 'logical' AND a.backend_type = 'walsender' AND a.ssl IS NOT NULL
ORDER BY s.slot_name`,
    values: [],
    read: (rows) => rowsOf(login)(rows).map(({ isGss, ...rest }) => (isGss ? { ...rest, isGss } : rest)),
  };
}

const admission = z.object({
  mayLogIn: z.boolean(),
  /** The role or the database is not here, and WAL that may create it has not been replayed yet. */
  isAwaited: z.boolean(),
  /** It has one that has not expired, as far as the agent's role may see. */
  hasPassword: z.boolean(),
  /** It is stored as an MD5 hash, which SCRAM cannot use. */
  isMd5: z.boolean(),
  /** These two are only what the settings say. */
  isLoopbackOnly: z.boolean(),
  hasTls: z.boolean(),
  /** No client replies reliably within its `wal_sender_timeout`. */
  isImpatient: z.boolean(),
  /** Of the first rule that matches; `reject` if none does. Null = that depends on a host name or an interface. */
  method: z.string().nullable(),
  /** That rule names a user map, a client certificate or another service, which decide too. */
  hasOptions: z.boolean(),
});

export type Admission = z.infer<typeof admission>;

/** `pg_has_role` would not do: to `pg_hba.conf`, a superuser is not a member of every role. */
const memberships = `
  WITH RECURSIVE member_of AS (
    SELECT r.oid UNION SELECT m.roleid FROM pg_auth_members m JOIN member_of ON m.member = member_of.oid)
  SELECT array_agg(pg_get_userbyid(oid)::text) AS names FROM member_of`;

/** True, false, or null where only the postmaster can tell. */
const matchesConnection = `CASE
    WHEN h.type IS NULL THEN NULL
    WHEN l.address IS NULL OR h.type = 'local' THEN l.address IS NULL AND h.type = 'local'
    ELSE CASE h.type WHEN 'host' THEN true WHEN 'hostssl' THEN l."isTls" WHEN 'hostnossl' THEN NOT l."isTls"
      WHEN 'hostgssenc' THEN l."isGss" IS TRUE WHEN 'hostnogssenc' THEN l."isGss" IS NOT TRUE END AND CASE
      WHEN h.address = 'all' THEN true
      WHEN family(h.address::inet) <> family(l.address) THEN false
      WHEN h.netmask IS NULL THEN l.address <<= h.address::inet
      ELSE (h.address::inet & h.netmask::inet) = (l.address & h.netmask::inet) END END`;

/**
 * How this server would treat each login, in their order, with these rules of `pg_hba.conf`. A logical replication
 * connection matches the name of its database, not the keyword `replication`.
 */
export function admissions(
  logins: readonly ConsumerLogin[],
  rules: readonly HbaRule[],
  major: number,
  isSuperuser: boolean,
): Statement<readonly Admission[]> {
  // Quotes make a keyword a name, but a regular expression stays one.
  const isAmong = (names: string, name: string, keywords: string): string => `EXISTS (
      SELECT FROM json_to_recordset(${names}) AS w(text text, "isQuoted" boolean) WHERE CASE
        WHEN w.text LIKE '/%' AND ${major >= 16} THEN ${name} ~ substr(w.text, 2)
        WHEN w."isQuoted" THEN w.text = ${name}
        WHEN w.text = 'all' THEN true
        ${keywords}
        ELSE w.text = ${name} END)`;
  const ofDatabases = `WHEN w.text = 'replication' THEN false
        WHEN w.text = 'sameuser' THEN l.database = l.role
        WHEN w.text IN ('samerole', 'samegroup') THEN l.database = ANY (g.names)`;
  const ofUsers = `WHEN w.text LIKE '+%' THEN substr(w.text, 2) = ANY (g.names)`;
  const hasHash = (like: string): string =>
    `EXISTS (SELECT FROM pg_authid a WHERE a.oid = r.oid AND a.rolpassword LIKE '${like}')`;
  return {
    verb: "check the consumers' logins",
    // The session's search_path is pg_catalog.
    text: `
WITH rules AS (SELECT * FROM ROWS FROM (json_to_recordset($2::json) AS (
  type text, databases json, users json, address text, netmask text, method text, "hasOptions" boolean)) WITH ORDINALITY)
SELECT coalesce(r.rolcanlogin AND (r.rolreplication OR r.rolsuper) AND has_database_privilege(r.oid, d.oid, 'CONNECT')
    AND d.datallowconn, false) AS "mayLogIn",
  coalesce((r.oid IS NULL OR d.oid IS NULL) AND pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn(), false) AS "isAwaited",
  coalesce(r.rolvaliduntil > now(), true) AND ${isSuperuser ? hasHash('%') : 'true'} AS "hasPassword",
  ${isSuperuser ? hasHash('md5%') : 'false'} AS "isMd5",
  current_setting('listen_addresses') ~ '^([ ,]|localhost|127[.0-9]+|::1)*$' AS "isLoopbackOnly",
  current_setting('ssl')::boolean AS "hasTls",
  current_setting('wal_sender_timeout')::interval BETWEEN '1 ms' AND '999 ms' AS "isImpatient",
  m.method, m."hasOptions"
FROM ROWS FROM (json_to_recordset($1::json) AS (role text, database text, address inet, "isTls" boolean, "isGss" boolean)) WITH ORDINALITY l
LEFT JOIN pg_roles r ON r.rolname = l.role
LEFT JOIN pg_database d ON d.datname = l.database,
LATERAL (${memberships}) g,
LATERAL (
  SELECT h.ordinality, CASE WHEN c.matches THEN h.method END AS method, h."hasOptions"
  FROM rules h, LATERAL (SELECT ${matchesConnection} AS matches) c
  WHERE c.matches IS NOT FALSE
    AND ${isAmong('h.databases', 'l.database', ofDatabases)}
    AND ${isAmong('h.users', 'l.role', ofUsers)}
  UNION ALL SELECT NULL, 'reject', false
  ORDER BY 1 LIMIT 1) m
ORDER BY l.ordinality`,
    values: [JSON.stringify(logins), JSON.stringify(rules)],
    read: rowsOf(admission),
  };
}
