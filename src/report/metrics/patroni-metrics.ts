import { leaderName } from '../../domain/cluster.ts';
import { isFailsafeActive } from '../../manage/view/failsafe.ts';
import { freshLook, isPaused } from '../../turn/select.ts';
import { isInQuorum, isPrimary, isStandbyLeader, isSynchronous, replicationState } from '../rest/health-answers.ts';
import { ageMs } from '../rest/member-status.ts';
import { type Metric, single } from './metric.ts';

/** Patroni's numbers for the states of a server (`PostgresqlState`); -1 = none of them. */
const stateNumbers: Readonly<Record<string, number>> = {
  'initializing new cluster': 0,
  'creating replica': 4,
  running: 5,
  starting: 6,
  'start failed': 8,
  restarting: 9,
  stopping: 11,
  stopped: 12,
  crashed: 14,
};

/**
 * What Patroni's own `/metrics` shows, under its names, with 0 where Patroni says 0: dashboards and alerts made for it
 * continue to work.
 */
export const patroniMetrics: readonly Metric[] = [
  single(
    'gauge',
    'patroni_version',
    'Patroni version that this member is compatible with, without periods.',
    ({ plan }) => versionNumber(plan.member.version ?? ''),
  ),
  single(
    'gauge',
    'patroni_postgres_running',
    '1 if PostgreSQL responds.',
    ({ view }) => freshLook(view.local) !== null,
  ),
  single('gauge', 'patroni_postmaster_start_time', 'Start time of PostgreSQL, in seconds since 1970.', ({ view }) =>
    seconds(freshLook(view.local)?.startedAtWallMs),
  ),
  single(
    'gauge',
    'patroni_primary',
    '1 if this member is the primary and holds the leader key.',
    ({ moment }) => isPrimary(moment).kind === 'yes',
  ),
  single(
    'counter',
    'patroni_xlog_location',
    'Written WAL in bytes, 0 on a standby.',
    ({ view }) => freshLook(view.local)?.currentLsn ?? 0,
  ),
  single(
    'gauge',
    'patroni_standby_leader',
    '1 if this member is the leader of a standby cluster.',
    ({ moment }) => isStandbyLeader(moment).kind === 'yes',
  ),
  single(
    'gauge',
    'patroni_replica',
    '1 if this member is a standby.',
    ({ view, moment }) => freshLook(view.local)?.role === 'standby' && isStandbyLeader(moment).kind === 'no',
  ),
  single(
    'gauge',
    'patroni_sync_standby',
    '1 if this member is a synchronous standby.',
    ({ view, moment }) => freshLook(view.local)?.role === 'standby' && isSynchronous(moment).kind === 'yes',
  ),
  single(
    'gauge',
    'patroni_quorum_standby',
    '1 if this member is a quorum standby.',
    ({ view, moment }) => freshLook(view.local)?.role === 'standby' && isInQuorum(moment).kind === 'yes',
  ),
  single(
    'counter',
    'patroni_xlog_received_location',
    'Received WAL in bytes, 0 on a primary.',
    ({ view }) => freshLook(view.local)?.receivedLsn ?? 0,
  ),
  single(
    'counter',
    'patroni_xlog_replayed_location',
    'Replayed WAL in bytes, 0 on a primary.',
    ({ view }) => freshLook(view.local)?.replayedLsn ?? 0,
  ),
  single(
    'gauge',
    'patroni_xlog_replayed_timestamp',
    'Time of the last replayed transaction, in seconds since 1970.',
    ({ view }) => seconds(freshLook(view.local)?.replayedAtWallMs),
  ),
  single(
    'gauge',
    'patroni_xlog_paused',
    '1 if replay is paused.',
    ({ view }) => freshLook(view.local)?.replayPaused ?? false,
  ),
  single(
    'gauge',
    'patroni_postgres_streaming',
    '1 if WAL is streamed from another server.',
    ({ view }) => replicationState(view.local) === 'streaming',
  ),
  single(
    'gauge',
    'patroni_postgres_in_archive_recovery',
    '1 if WAL is restored from the archive.',
    ({ view }) => replicationState(view.local) === 'in archive recovery',
  ),
  single(
    'gauge',
    'patroni_postgres_server_version',
    'PostgreSQL version as server_version_num, 0 if it does not respond.',
    ({ view }) => freshLook(view.local)?.versionNum ?? 0,
  ),
  single(
    'gauge',
    'patroni_cluster_unlocked',
    '1 if no member holds the leader key.',
    ({ view }) => view.consul.keys === null || leaderName(view.consul.keys) === null,
  ),
  single('gauge', 'patroni_failsafe_mode_is_active', '1 if failsafe mode is active.', ({ view }) =>
    isFailsafeActive(view),
  ),
  single(
    'gauge',
    'patroni_postgres_timeline',
    'PostgreSQL timeline, 0 if it does not respond.',
    ({ view }) => freshLook(view.local)?.timeline ?? 0,
  ),
  single(
    'gauge',
    'patroni_dcs_last_seen',
    'Last contact with Consul, in seconds since 1970; 0 = none yet.',
    ({ view, moment }) => {
      const age = ageMs(view.consul.contact, moment.nowMs);
      return age === null ? 0 : seconds(moment.nowWallMs - age);
    },
  ),
  single(
    'gauge',
    'patroni_pending_restart',
    '1 if PostgreSQL has a pending restart.',
    ({ plan }) => plan.member.pendingRestart,
  ),
  single('gauge', 'patroni_is_paused', '1 if cluster management is paused.', ({ view }) => isPaused(view)),
  single(
    'gauge',
    'patroni_postgres_state',
    'State of PostgreSQL as Patroni numbers it, -1 = unknown.',
    ({ plan }) => stateNumbers[plan.member.state] ?? -1,
  ),
];

/** 4.1.0 → 40100. */
function versionNumber(version: string): number | null {
  const match = /^(\d{1,2})\.(\d{1,2})\.(\d{1,2})/.exec(version);
  return match === null ? null : match.slice(1).reduce((sum, part) => sum * 100 + Number(part), 0);
}

function seconds(wallMs: number | null | undefined): number {
  return (wallMs ?? 0) / 1_000;
}
