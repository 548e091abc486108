import type { DynamicConfig } from '../../domain/config.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import { defaultsOfMajor } from '../../domain/standby-minimums.ts';
import { listedPlugins } from '../../slots/plan/output-plugins.ts';
import { needsFeedback } from '../../slots/view/feedback.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { freshLook, holdsLeader, isPaused } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { clusterPostgresOf } from './cluster-postgres.ts';
import { synchronousNames } from './sync-mode.ts';
import { wantedUpstream } from './upstream.ts';

/** Settings that must be equal on every member, or a standby does not start. They come only from the cluster's configuration. */
const sharedDefaults: Readonly<Record<string, string>> = {
  max_connections: '100',
  max_worker_processes: '8',
  max_prepared_transactions: '0',
  max_wal_senders: '10',
  max_replication_slots: '10',
  wal_level: 'logical',
  wal_log_hints: 'on',
  track_commit_timestamp: 'off',
};

/** Lower limits that standbys, slots and their copies need. */
const least: Readonly<Record<string, number>> = { max_wal_senders: 3, max_replication_slots: 4 };

/** For standbys without a slot. The adapter translates the name for older versions. */
const walKept: Readonly<Record<string, string>> = { wal_keep_size: '128MB' };

export function isShared(name: string): boolean {
  return Object.hasOwn(sharedDefaults, name) || Object.hasOwn(defaultsOfMajor(0), name);
}

/** Whether a default replaces the server's own value of this setting, unless the cluster configuration has one. */
export function hasDefault(name: string): boolean {
  return (isShared(name) || Object.hasOwn(walKept, name)) && !['wal_level', 'wal_log_hints'].includes(name);
}

/** Everything that PostgreSQL's configuration should contain now. */
export function wantedServerPlan(view: View, config: DynamicConfig): ServerPlan {
  const postgresql = clusterPostgresOf(view, config);
  return {
    parameters: wantedParameters(view, config),
    hba: postgresql.hba,
    ident: postgresql.ident,
    upstream: wantedUpstream(view),
    synchronousStandbyNames: synchronousNames(view, config),
    primarySinceWallMs: primarySinceWallMs(view),
  };
}

/** During a pause operators start servers themselves. */
function primarySinceWallMs(view: View): number | null {
  const server = freshLook(view.local) ?? view.local.health.probe?.identity;
  return server?.role === 'primary' && !isPaused(view) ? server.startedAtWallMs : null;
}

/**
 * Local settings overrule dynamic ones, and these overrule defaults. Exceptions are settings that members share, and those that
 * slotkeeper enforces.
 */
function wantedParameters(view: View, config: DynamicConfig): Readonly<Record<string, string>> {
  const { managed, scope } = view.self;
  const dynamic = config.lead.postgresql.parameters;
  const configured = clusterPostgresOf(view, config).parameters;
  const shared = Object.entries({ ...sharedDefaults, ...dynamic }).filter(([name]) => isShared(name));
  const recovery = holdsLeader(view) ? (standbyClusterOf(view)?.recovery ?? {}) : {};
  return {
    ...(Object.hasOwn(dynamic, 'wal_keep_segments') ? {} : walKept),
    ...configured,
    ...(inheritsFeedback(view) ? { hot_standby_feedback: 'on' } : {}),
    ...listedPlugins(view, configured['output_plugin_libraries']),
    ...Object.fromEntries(shared.map(([name, value]) => [name, sharedValue(name, value)])),
    ...recovery,
    // After a crash PostgreSQL would restart itself as a standby (`primarySinceWallMs`). The agent restarts it instead.
    ...(holdsLeader(view) && !isPaused(view) ? { restart_after_crash: 'off' } : {}),
    ...(managed === null ? {} : { listen_addresses: managed.listen, port: String(managed.port) }),
    cluster_name: scope,
    hot_standby: 'on',
    // A limit (PostgreSQL 19+) would end a fast shutdown before standbys have the last commits. slotkeeper has its own limits.
    wal_sender_shutdown_timeout: '-1',
  };
}

/**
 * Whether slots depend on a hot_standby_feedback that slotkeeper did not set, such as Patroni's. A file without it would leave
 * their catalog rows unprotected until the agent has switched it on again.
 */
function inheritsFeedback(view: View): boolean {
  const isOn = view.local.look?.settings.hotStandbyFeedback === true;
  return isOn && view.ledger?.feedbackSet !== true && needsFeedback(view);
}

function sharedValue(name: string, value: string): string {
  // Logical slots need this level.
  if (name === 'wal_level') return 'logical';
  const minimum = least[name];
  return minimum !== undefined && Number(value) < minimum ? String(minimum) : value;
}
