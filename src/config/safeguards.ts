/** Without these, a slot is dropped or a commit can be lost. */
export const protectsData: readonly string[] = [
  ...['slots', 'permanent_slots', 'permanent_replication_slots', 'ignore_slots', 'failover_slots'],
  ...['synchronous_mode', 'synchronous_mode_strict', 'standby_cluster'],
];

/**
 * Settings of the agent's file whose default is unsafe for someone who meant to set them: it has no authentication, TLS or
 * fencing, or it addresses another cluster or server. Each is the end of a path.
 */
const safeguards: readonly string[] = [
  ...['namespace', 'consul', 'restapi', 'postgresql', 'listen', 'standby_cluster.host'],
  ...['authentication', 'certfile', 'cafile', 'cacert', 'verify_client', 'allowlist', 'allowlist_include_members'],
  ...['sslmode', 'sslrootcert', 'sslcrl', 'sslcrldir', 'channel_binding', 'require_auth'],
  ...['watchdog', 'watchdog.mode', 'pre_promote', 'tags'],
  ...['pg_hba', 'pg_hba_primary', 'pg_hba_replica', 'pg_hba_standby_leader'],
];

/** Whether a misspelling of this setting is an error, although Patroni ignores it. */
export function isSafeguard(path: readonly string[]): boolean {
  return safeguards.some((end) => `.${path.join('.')}`.endsWith(`.${end}`));
}
