import { truthOf } from '../base/truth.ts';
import { holdsAnything } from '../domain/config-document.ts';
import {
  child,
  isMap,
  isAbsent,
  list,
  optional,
  refuse,
  refuseSection,
  text,
  wrong,
  type Field,
  type Place,
} from './field.ts';
import { looseInteger } from './tolerance.ts';

/** Settings of PostgreSQL: name in lower case → value as it stands in `postgresql.conf`, without quotes. */
export type ServerParameters = Readonly<Record<string, string>>;

/** Settings that slotkeeper writes itself, with the source of each value. */
const ownParameters: Readonly<Record<string, string>> = {
  listen_addresses: "postgresql.listen in each agent's file",
  port: "postgresql.listen in each agent's file",
  cluster_name: "scope in each agent's file",
  data_directory: "postgresql.data_dir in each agent's file",
  config_file: "postgresql.config_dir in each agent's file",
  include: "postgresql.custom_conf in each agent's file",
  include_dir: "postgresql.custom_conf in each agent's file",
  include_if_exists: "postgresql.custom_conf in each agent's file",
  hot_standby: 'no value, because it is always on',
  primary_conninfo: 'no value, because slotkeeper sets the upstream of a standby',
  primary_slot_name: 'no value, because slotkeeper sets the upstream of a standby',
  wal_sender_shutdown_timeout: 'no value, because slotkeeper limits the shutdown time itself',
  promote_trigger_file: 'no value, because slotkeeper promotes the server',
};

/** Settings that must agree on all members: they come from the cluster's configuration only. Value: Patroni's minimum and default. */
const clusterWide: Readonly<Record<string, readonly [least: number, fallback: number] | null>> = {
  max_connections: [25, 100],
  max_wal_senders: [3, 10],
  max_prepared_transactions: [0, 0],
  max_locks_per_transaction: [32, 64],
  max_replication_slots: [4, 10],
  max_worker_processes: [2, 8],
  wal_keep_segments: [1, 8],
  wal_keep_size: null,
  wal_level: null,
  wal_log_hints: null,
  track_commit_timestamp: null,
};

/** `postgresql.parameters` of an agent's file. */
export const localParameters: Field<ServerParameters> = parameters((name) =>
  Object.hasOwn(clusterWide, name)
    ? `postgresql.parameters.${name} in the cluster configuration, since all members must agree`
    : null,
);

/** `postgresql.parameters_<role>`. A failover must not change what all members have to agree on. */
export const roleParameters: Field<ServerParameters> = localParameters;

/** `postgresql.parameters` of the cluster's configuration. */
export const clusterParameters: Field<ServerParameters> = (value, place) => {
  const read = parameters(() => null)(value, place);
  if (read === wrong) return wrong;
  const checked = Object.entries(read).map(([name, found]) => [name, checkedValue(name, found, child(place, name))]);
  return Object.fromEntries(checked) as ServerParameters;
};

/** `recovery_conf`: settings that only standbys have; who follows whom is not among them. */
export const recoveryParameters: Field<ServerParameters> = parameters((name) => {
  const isTarget = name.startsWith('recovery_target') && name !== 'recovery_target_timeline';
  return isTarget || name === 'standby_mode' ? 'no value, because a standby must replay all WAL' : null;
});

/** `recovery_conf` of a bootstrap method: it may stop somewhere. */
export const bootstrapRecovery: Field<ServerParameters> = parameters(() => null);

/** Lines of `pg_hba.conf` or `pg_ident.conf`; none at all = the file is somebody else's. */
export const configLines: Field<readonly string[] | null> = (value, place) => {
  if (!holdsAnything(value)) return null;
  const entry = text('lines of text', (it) => !/[\0\r]/.test(it));
  // An entry such as `- # comment` is null.
  const entries = list(optional(entry, null), 'a list of lines')(value, place);
  if (entries === wrong) return wrong;
  const lines = entries.flatMap((it) => it?.trimEnd().split('\n') ?? []);
  return lines.length === 0 ? null : lines;
};

/** `elsewhere` returns where a setting belongs instead; null = it belongs here. */
function parameters(elsewhere: (name: string) => string | null): Field<ServerParameters> {
  const allowed = 'an object: PostgreSQL setting → value';
  return (value, place) => {
    if (!holdsAnything(value)) return {};
    if (!isMap(value)) return refuseSection(place, value, allowed);
    const read: [string, string][] = [];
    let flawed = false;
    for (const [given, raw] of Object.entries(value)) {
      const at = child(place, given);
      const name = given.toLowerCase();
      // `hot_standby: on` asks for what slotkeeper does anyway.
      if (isAbsent(raw) || (name === 'hot_standby' && truthOf(raw) === true)) continue;
      const belongs = (Object.hasOwn(ownParameters, name) ? ownParameters[name] : null) ?? elsewhere(name);
      if (belongs !== null) {
        place.report({ kind: 'unused', path: at.path, found: null, allowed: belongs });
        continue;
      }
      const used = parameterValue(name, raw, at);
      if (used === wrong) flawed = true;
      else read.push([name, used]);
    }
    return flawed ? wrong : Object.fromEntries(read);
  };
}

function parameterValue(name: string, value: unknown, place: Place): string | typeof wrong {
  // Names and values go into a file: neither may end its line there.
  if (!/^[a-z_][a-z0-9_$]*(?:\.[a-z_][a-z0-9_$]*)*$/.test(name)) {
    return refuse(place, 'value', name, 'the name of a PostgreSQL setting');
  }
  if (typeof value === 'boolean') return value ? 'on' : 'off';
  if (typeof value === 'number' && Number.isFinite(value)) return String(value);
  if (typeof value !== 'string') return refuse(place, 'type', value, 'a string, a number, true or false');
  return /[\0\r\n]/.test(value) ? refuse(place, 'value', value, 'a single-line string') : value;
}

/** An invalid value, or one below Patroni's minimum, becomes Patroni's default, as it does there. */
function checkedValue(name: string, value: string, place: Place): string {
  const replaced = (kind: 'type' | 'value', allowed: string, used: string): string => {
    refuse({ ...place, report: (finding) => place.report({ ...finding, used }) }, kind, value, allowed);
    return used;
  };
  if (name === 'wal_level') {
    const isKnown = ['replica', 'hot_standby', 'logical'].includes(value.toLowerCase());
    return isKnown ? value.toLowerCase() : replaced('value', 'one of replica, logical', 'logical');
  }
  const limits = Object.hasOwn(clusterWide, name) ? (clusterWide[name] ?? null) : null;
  if (limits === null) return value;
  const [least, fallback] = limits;
  const given = looseInteger(value);
  if (given === undefined) return replaced('type', `a whole number, ${least} or more`, String(fallback));
  if (given >= least) return String(given);
  const found = place.secret ? '***' : String(given);
  place.report({ kind: 'adjusted', path: place.path, found, allowed: String(fallback), note: `at least ${least}` });
  return String(fallback);
}
