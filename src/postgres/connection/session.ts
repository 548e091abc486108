import type { Statement } from './statement.ts';
import { nothing } from './statement.ts';

/**
 * Settings of every session of the agent; they override the defaults of the server, the database and the role. They are
 * sent with the connection request, because some defaults make even the first statement fail. For example, a hot
 * standby refuses serializable transactions.
 */
const ours: Readonly<Record<string, string>> = {
  // `ALTER ROLE … SET role` can make a session begin as another role, which may have fewer rights.
  role: 'none',
  search_path: 'pg_catalog',
  default_transaction_isolation: 'read committed',
  default_transaction_read_only: 'off',
  default_transaction_deferrable: 'off',
  // Creating a slot waits for the locks of other transactions.
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  local_preload_libraries: '',
  // Some errors are expected, and the session is used after them.
  exit_on_error: 'off',
  standard_conforming_strings: 'on',
  array_nulls: 'on',
  quote_all_identifiers: 'off',
  bytea_output: 'hex',
  DateStyle: 'ISO',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  // Fewer digits would round the time of a server's start.
  extra_float_digits: '3',
  row_security: 'on',
  client_min_messages: 'warning',
  // JIT could only cost here: the planner's guesses about function scans are far too high.
  jit: 'off',
  // If this host dies, the server must release the session and its temporary slots.
  tcp_keepalives_idle: '10',
  tcp_keepalives_interval: '5',
  tcp_keepalives_count: '4',
};

export const transactionTimeoutSince = 17;

/**
 * The `options` of a connection, as libpq has them. `client_encoding` is sent by `pg` itself. With the server's `major`
 * they replace `withoutNewerTimeouts`. Null in `further` keeps the default.
 */
export function sessionOptions(
  statementTimeoutMs: number,
  major = 0,
  further: Readonly<Record<string, string | null>> = {},
): string {
  const newer = {
    ...(major >= 14 ? { idle_session_timeout: '0' } : {}),
    ...(major >= transactionTimeoutSince ? { transaction_timeout: '0' } : {}),
  };
  return Object.entries({ ...ours, ...newer, ...further, statement_timeout: String(statementTimeoutMs) })
    .flatMap(([name, value]: [string, string | null]) =>
      value === null ? [] : `-c ${name}=${value.replaceAll(/[\\ ]/g, '\\$&')}`,
    )
    .join(' ');
}

/**
 * Timeouts that end sessions, switched off for ours. They are newer than PostgreSQL 11, which would refuse a connection
 * request that names them.
 */
export function withoutNewerTimeouts(): Statement<null> {
  return {
    verb: "disable the session's timeouts",
    text: `
SELECT pg_catalog.set_config(name, '0', false)
FROM (VALUES ('idle_session_timeout'), ('transaction_timeout')) AS newer(name)
WHERE pg_catalog.current_setting(name, true) IS NOT NULL`,
    values: [],
    read: nothing,
  };
}

/** Restores the settings with which the session began. */
export function resetSettings(): Statement<null> {
  return { verb: "reset the session's settings", text: 'RESET ALL', values: [], read: nothing };
}
