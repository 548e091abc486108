// The settings that every release has checked. Only an error in one of these can refuse a configuration without breaking one that
// worked. These lists never grow: a check of any other setting is a warning (`excuses.ts`), and so is a new check of these.

import { nearest } from '../base/nearest.ts';

export type SettingsPlace = 'file' | 'cluster';
export type ReleaseMode = 'observe' | 'manage';
export type Path = readonly string[];

/** The keys of each section, separated by white space. `*` is any other key. */
export type Sections = Readonly<Record<string, string>>;

const ofFile: Sections = {
  '': `citus consul etcd etcd3 exhibitor failover_slots ha kubernetes log name namespace postgresql raft
    restapi scope tags zookeeper`,
  consul: `cacert cert checks consistency dc fast_failover host key port register_service scheme
    service_check_interval service_check_tls_server_name service_tags token token_file url
    verify`,
  log: 'format level type',
  postgresql: `authentication bin_dir commands connect_address data_dir database listen passfile pg_ctl_timeout
    pgpass use_unix_socket`,
  'postgresql.authentication': 'replication superuser',
  'postgresql.authentication.replication': 'password sslcrl username',
  'postgresql.authentication.superuser':
    'channel_binding password sslcert sslcrl sslcrldir sslkey sslmode sslpassword sslrootcert username',
  restapi: `allowlist allowlist_include_members authentication cafile certfile ciphers connect_address
    http_extra_headers https_extra_headers keyfile keyfile_password listen
    verify_client`,
  'restapi.authentication': 'password username',
  tags: 'clonefrom failover_priority nofailover noloadbalance nostream nosync sync_priority',
};

const ofManagedFile: Sections = {
  '': 'bootstrap ctl watchdog',
  bootstrap: 'dcs initdb method pg_hba post_bootstrap post_init users',
  'bootstrap.users': '*',
  'bootstrap.users.*': 'options password',
  ctl: 'authentication cacert certfile insecure keyfile keyfile_password',
  'ctl.authentication': 'password username',
  postgresql: `basebackup before_stop bin_name callbacks config_base_name config_dir create_replica_method
    create_replica_methods custom_conf krbsrvname parameters pg_hba pg_ident pre_promote recovery_conf
    remove_data_directory_on_diverged_timelines remove_data_directory_on_rewind_failure use_pg_rewind
    use_slots user`,
  'postgresql.authentication': 'rewind',
  'postgresql.authentication.rewind': 'password username',
  'postgresql.bin_name': 'initdb pg_basebackup pg_controldata pg_ctl pg_rewind postgres',
  'postgresql.callbacks': 'on_reload on_restart on_role_change on_start on_stop',
  watchdog: 'device driver mode',
};

const ofCluster: Sections = {
  '': 'failover_slots ignore_slots loop_wait pause permanent_replication_slots permanent_slots retry_timeout slots ttl',
  failover_slots: '* slots',
  ...Object.fromEntries(
    ['slots', 'permanent_slots', 'permanent_replication_slots', 'failover_slots.slots'].flatMap((list) => [
      [list, '*'],
      [`${list}.*`, 'cluster_type database failover plugin type'],
    ]),
  ),
};

const ofManagedCluster: Sections = {
  '': `check_timeline failsafe_mode master_start_timeout master_stop_timeout maximum_lag_on_failover
    maximum_lag_on_syncnode member_slots_ttl postgresql primary_start_timeout primary_stop_timeout
    promotion_guard standby_cluster synchronous_mode synchronous_mode_strict
    synchronous_node_count`,
  postgresql: `parameters pg_hba pg_ident recovery_conf remove_data_directory_on_diverged_timelines
    remove_data_directory_on_rewind_failure use_pg_rewind use_slots`,
  standby_cluster: `archive_cleanup_command create_replica_methods host port primary_slot_name recovery_min_apply_delay
    restore_command`,
};

const strict: Readonly<Record<SettingsPlace, Readonly<Record<ReleaseMode, readonly Sections[]>>>> = {
  file: { observe: [ofFile], manage: [ofFile, ofManagedFile] },
  cluster: { observe: [ofCluster], manage: [ofCluster, ofManagedCluster] },
};

/** Keys of the cluster configuration's `postgresql` that every release knew, although not every one used them. */
const knownOfPostgresql = `authentication basebackup before_stop bin_dir bin_name callbacks config_dir connect_address
  create_replica_method create_replica_methods custom_conf data_dir krbsrvname listen pg_ctl_timeout pgpass pre_promote
  proxy_address use_unix_socket use_unix_socket_repl`.split(/\s+/);

/** Which settings a reader checks. `more`: those that one release checks besides the ones above. */
export interface Checks {
  readonly place: SettingsPlace;
  readonly mode: ReleaseMode;
  readonly more?: readonly Sections[];
}

/** The checked keys of a section, whose path has `*` for a key that users choose. Empty = it is checked as a whole. */
export function checkedKeys({ place, mode, more = [] }: Checks, section: Path): readonly string[] {
  const name = section.join('.');
  return [...strict[place][mode], ...more].flatMap((sections) =>
    Object.hasOwn(sections, name) ? (sections[name]?.split(/\s+/) ?? []) : [],
  );
}

/** The beginning of `path` that is ignored with everything below it; null = that setting is checked. */
export function uncheckedPart(checks: Checks, path: Path): Path | null {
  const section: string[] = [];
  for (const [index, key] of path.entries()) {
    const keys = checkedKeys(checks, section);
    if (keys.length === 0) return null;
    if (keys.includes(key) || keys.includes('*')) section.push(keys.includes(key) ? key : '*');
    else return isRefusedTypo(checks, section, key) ? null : path.slice(0, index + 1);
  }
  return null;
}

/** Two sections of the cluster configuration have always refused a key that resembles one of theirs. */
function isRefusedTypo(checks: Checks, section: Path, key: string): boolean {
  const name = section.join('.');
  if (checks.place !== 'cluster' || (name !== 'postgresql' && name !== 'standby_cluster')) return false;
  const known = [...checkedKeys(checks, section), ...(name === 'postgresql' ? knownOfPostgresql : [])];
  return !known.includes(key) && nearest(key, known) !== null;
}

/** Whether this is a setting in `bootstrap.dcs`, which is read as a cluster configuration. */
export function isInBootstrap({ place, mode }: Checks, path: Path): boolean {
  return place === 'file' && mode === 'manage' && path.length > 2 && path[0] === 'bootstrap' && path[1] === 'dcs';
}
