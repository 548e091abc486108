import * as z from 'zod';
import type { ConsumerLogin } from '../../../domain/consumer-login.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const login = z.object({
  slot: z.string(),
  role: z.string(),
  database: z.string(),
  address: z.string().nullable(),
  isTls: z.boolean(),
  method: z.null(),
});

/** The consumers that stream now, without their methods. A role without `pg_monitor` sees none. */
export function connectedConsumers(): Statement<readonly ConsumerLogin[]> {
  return {
    verb: "read the consumers' logins",
    text: `
SELECT s.slot_name AS slot, pg_get_userbyid(a.usesysid) AS role, s.database, host(a.client_addr) AS address,
  a.ssl AS "isTls", NULL AS method
FROM pg_replication_slots s JOIN pg_stat_get_activity(NULL) a ON a.pid = s.active_pid
WHERE s.slot_type = 'logical' AND a.backend_type = 'walsender' AND a.ssl IS NOT NULL
ORDER BY s.slot_name`,
    values: [],
    read: rowsOf(login),
  };
}

const admission = z.object({
  mayLogIn: z.boolean(),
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
  /** A reload ignores such a file. */
  hasErrors: z.boolean(),
  /** No file with rules has changed in a later second than the last reload. Only a superuser can see that one has. */
  isLoaded: z.boolean(),
  /** A hash of all rules in the files. */
  rules: z.number().nullable(),
});

export type Admission = z.infer<typeof admission>;

/** `pg_has_role` would not do: to `pg_hba.conf`, a superuser is not a member of every role. */
const memberships = `
  WITH RECURSIVE member_of AS (
    SELECT r.oid UNION SELECT m.roleid FROM pg_auth_members m JOIN member_of ON m.member = member_of.oid)
  SELECT array_agg(pg_get_userbyid(oid)::text) AS names FROM member_of`;

/** True, false, or null where only the postmaster can tell. */
const matchesConnection = `CASE
    WHEN l.address IS NULL OR h.type = 'local' THEN l.address IS NULL AND h.type = 'local'
    ELSE CASE h.type WHEN 'host' THEN true WHEN 'hostssl' THEN l."isTls" WHEN 'hostnossl' THEN NOT l."isTls" END AND CASE
      WHEN h.address = 'all' THEN true
      WHEN h.netmask IS NULL THEN NULL
      WHEN family(h.address::inet) <> family(l.address) THEN false
      ELSE (h.address::inet & h.netmask::inet) = (l.address & h.netmask::inet) END END`;

/**
 * How this server would treat each login, in their order, by PostgreSQL's rules for `pg_hba.conf`. A logical replication
 * connection matches the name of its database, not the keyword `replication`. Throws 42501 for a role that may not read the rules.
 */
export function admissions(
  logins: readonly ConsumerLogin[],
  major: number,
  isSuperuser: boolean,
): Statement<readonly Admission[]> {
  const isNamed = (name: string): string =>
    `CASE WHEN w LIKE '/%' AND ${major >= 16} THEN ${name} ~ substr(w, 2) ELSE w IN ('all', ${name}) END`;
  const hasHash = (like: string): string =>
    `EXISTS (SELECT FROM pg_authid a WHERE a.oid = r.oid AND a.rolpassword LIKE '${like}')`;
  const files = `SELECT current_setting('hba_file') AS name${major >= 16 ? ' UNION SELECT file_name FROM rules' : ''}`;
  // A copy can keep the time of modification, but not that of the change.
  const isReloaded = `NOT EXISTS (SELECT FROM (${files}) f WHERE (pg_stat_file(name, true)).change > pg_conf_load_time())`;
  return {
    verb: "check the consumers' logins",
    // The session's search_path is pg_catalog.
    text: `
WITH rules AS (SELECT * FROM pg_hba_file_rules() WITH ORDINALITY)
SELECT coalesce(r.rolcanlogin AND (r.rolreplication OR r.rolsuper) AND has_database_privilege(r.oid, d.oid, 'CONNECT')
    AND d.datallowconn, false) AS "mayLogIn",
  coalesce(r.rolvaliduntil > now(), true) AND ${isSuperuser ? hasHash('%') : 'true'} AS "hasPassword",
  ${isSuperuser ? hasHash('md5%') : 'false'} AS "isMd5",
  current_setting('listen_addresses') ~ '^([ ,]|localhost|127[.0-9]+|::1)*$' AS "isLoopbackOnly",
  current_setting('ssl')::boolean AS "hasTls",
  current_setting('wal_sender_timeout')::interval BETWEEN '1 ms' AND '999 ms' AS "isImpatient",
  m.method, m."hasOptions",
  EXISTS (SELECT FROM rules WHERE type IS NULL) AS "hasErrors", ${isSuperuser ? isReloaded : 'true'} AS "isLoaded",
  (SELECT hashtext(array_agg(h)::text) FROM rules h) AS rules
FROM ROWS FROM (json_to_recordset($1::json) AS (role text, database text, address inet, "isTls" boolean)) WITH ORDINALITY l
LEFT JOIN pg_roles r ON r.rolname = l.role
LEFT JOIN pg_database d ON d.datname = l.database,
LATERAL (${memberships}) g,
LATERAL (
  SELECT h.ordinality, CASE WHEN c.matches THEN h.auth_method END AS method, h.options IS NOT NULL AS "hasOptions"
  FROM rules h, LATERAL (SELECT ${matchesConnection} AS matches) c
  WHERE c.matches IS NOT FALSE
    AND EXISTS (SELECT FROM unnest(h.database) w WHERE w <> 'replication' AND (${isNamed('l.database')}
      OR w = 'sameuser' AND l.database = l.role OR w IN ('samerole', 'samegroup') AND l.database = ANY (g.names)))
    AND EXISTS (SELECT FROM unnest(h.user_name) w WHERE ${isNamed('l.role')} OR w LIKE '+%' AND substr(w, 2) = ANY (g.names))
  UNION ALL SELECT NULL, 'reject', false
  ORDER BY 1 LIMIT 1) m
ORDER BY l.ordinality`,
    values: [JSON.stringify(logins)],
    read: rowsOf(admission),
  };
}
