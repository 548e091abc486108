import { sizeText } from '../../base/size.ts';
import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

/** What keeps a member from leading, its server from accepting writes, or a request from being done (`ha: manage`). */
export const leaderReasons = {
  consul_unanswered: () => 'Consul has not answered yet',
  no_session: () => 'there is no Consul session',
  no_leader: () => 'there is no leader',
  name_taken_by_agent: ({ member }: Member) => `another agent runs under the name ${member}`,
  leader_key_held: ({ member }: { readonly member: string | null }) => `${member ?? 'another member'} holds it`,
  already_promoted: ({ member, leader }: Member & Leader) =>
    `${member} has been promoted, but ${leader} still holds the leader key`,
  several_primaries: ({ members }: Members) => `several servers claim to be the primary: ${members.join(', ')}`,
  other_primaries: ({ members }: Members) => `${members.join(', ')} also claims to be the primary`,

  // What an earlier run of the agent has left.
  earlier_run_may_write: () => 'an earlier run held it, and the server may still accept writes',
  earlier_run_holds_key: () => 'an earlier run of this agent still holds the leader key',
  former_session_keeps_turn: () => 'it holds the turn to restart, and the server that it stopped is not running yet',
  former_session_replaced: () => 'the member key is being moved to the new session',

  // Which cluster the server belongs to.
  server_too_old: ({ version, oldest }: { readonly version: string; readonly oldest: number }) =>
    `PostgreSQL ${version} is too old; advancing a slot requires version ${oldest} or later`,
  wal_level: ({ level }: { readonly level: string }) => `wal_level is ${level}, but logical slots require logical`,
  foreign_to_scope: ({ identifier, scope }: { readonly identifier: string; readonly scope: string }) =>
    `this server belongs to another cluster: its system identifier is ${identifier}, the scope's is ${scope}`,
  foreign_to_leader: ({
    identifier,
    leader,
    leading,
  }: {
    readonly identifier: string;
    readonly leader: string;
    readonly leading: string;
  }) => `this server's system identifier is ${identifier}, but that of the leader ${leader} is ${leading}`,
  foreign_left_alone: () => 'it belongs to another cluster, so the agent does not change it',
  led_elsewhere: ({ ledUnder, here }: { readonly ledUnder: string; readonly here: string }) =>
    `its data last belonged to ${ledUnder}, but this agent's file specifies ${here}`,
  not_taken_over: ({ source }: { readonly source: string }) =>
    `it streams from ${source}, which no agent of this scope manages`,
  heirs_absent: ({ members }: Members) =>
    `Consul has no record of a leader, and ${members.join(', ')} may use another Consul and take over there`,
  no_leader_record: ({ members }: Members) =>
    `Consul has no record of a leader, and ${members.length === 0 ? 'its data is not known to have last run as the primary' : `${members.join(', ')} may have newer data`}`,

  // The lease, and what replaces it.
  lease_short: () => 'the lease is too close to expiry',
  lease_over: () => 'the lease expired',
  lease_over_stop_first: () => 'its lease expired, so the server must stop before it can be the leader again',
  session_gone: () => 'the session is gone',
  writes_without_lease: () => 'it accepts writes without a lease',
  writes_without_leading: () => 'the server may accept writes, but this member is not the leader',
  term_over: () => 'its term has ended',
  term_not_listed: ({ term }: Term) => `term ${term} is not recorded yet`,
  standby_cluster_unreadable: () =>
    'the key config is invalid and names a remote primary; a promotion could leave two sites accepting writes',
  sync_key_awaited: () => 'the key sync does not name this leader yet, or commits would not wait for its standbys',
  other_leads: ({ leader }: Leader) => `${leader} is the leader`,
  led_since: ({ leader }: Leader) => `${leader} has been the leader in the meantime`,
  positions_to_pass: () =>
    'its WAL has not yet passed the positions that consumers of the former primary may have reached',
  positions_out_of_reach: ({ bytes }: { readonly bytes: bigint }) => `it is ${bytes} bytes away`,
  skip_exceeds_limit: ({ slot }: { readonly slot: string }) =>
    `the WAL skip would invalidate slot ${slot} under max_slot_wal_keep_size, and the agent cannot raise wal_keep_size`,
  skip_exceeds_disk: () => 'pg_wal has too little free space for the WAL skip',
  no_privilege_to_pass: () => 'the agent may not execute pg_switch_wal() and pg_create_restore_point(text)',

  // Failsafe mode: a leader goes on without Consul while all members agree.
  failsafe_without_us: () => 'the key failsafe does not list this member',
  failsafe_unlisted: () => 'the key failsafe does not list it, so the last leader may continue without its consent',
  failsafe_agreed: ({ leader }: Leader) => `it has agreed that ${leader} remains the leader without Consul`,
  failsafe_may_have_agreed: () =>
    'its agent has just started, and may have agreed earlier that the former leader continues',

  // The former leader, which may still accept writes.
  patroni_is_primary: ({ member }: Member) => `${member}, which Patroni manages, still claims to be the primary`,
  former_may_write: ({ leader }: Leader) => `the former leader ${leader} may still accept writes`,
  former_lease_lasts: ({ leader }: Leader) => `${leader} has lost the leader key, but its lease may not have ended yet`,
  former_may_write_restored: ({ leader }: Leader) =>
    `the former leader ${leader} may still accept writes: Consul was restored from a snapshot`,
  former_may_write_paused: ({ leader }: Leader) =>
    `the former leader ${leader} may still accept writes: it is not fenced while the cluster is paused`,
  former_unfenced: ({ leader }: Leader) =>
    `the former leader ${leader} may still accept writes: it stopped fencing during a pause, and has not reported since`,
  former_starts: ({ leader }: Leader) => `waiting for the server of ${leader} to start: it may have the last commits`,
  former_is_primary: ({ leader }: Leader) =>
    `the server of ${leader} still answers as a primary, although it has lost the leader key`,
  former_streams: ({ leader }: Leader) => `it still receives WAL from ${leader}`,
  former_streams_without_patroni: ({ leader }: Leader) =>
    `it still receives WAL from ${leader}, whose Patroni is gone: start that Patroni, or stop the server`,
  former_may_miss_resume: ({ leader }: Leader) =>
    `the former leader ${leader} may not know yet that the cluster was resumed`,
  former_awaited: ({ leader }: Leader) =>
    `waiting for ${leader}: this agent did not see its server stream from ${leader}, so it may lack its last commits`,

  // What a candidate lacks.
  server_down: () => 'its server is not running',
  not_known_standby: () => 'its server is not known to be a standby',
  tagged_nofailover: () => 'it is tagged nofailover',
  not_in_patroni: () => 'its Patroni is not running, or tags it nofailover',
  promotion_failed: ({ message }: Message) => `its promotion failed: ${message}`,
  behind_offer: ({ timeline, offered }: { readonly timeline: number; readonly offered: number }) =>
    `its server is on timeline ${timeline}, but was on ${offered} when it entered the election`,
  has_handed_over: () => 'it has handed over',
  lacks_data: ({ cause }: { readonly cause: Cause }, say: Say) => say(cause),
  no_room: () => 'its disk has no room for a promotion',
  slots_required: ({ unready }: Unready) => `${unready} of its slots are not ready, and promotion_guard is require`,
  lags: ({ bytes, allowed }: { readonly bytes: bigint | null; readonly allowed: number }) =>
    `${bytes === null ? 'its lag is unknown, because the key status is missing or invalid' : `it is ${sizeText(bytes)} behind`}, and maximum_lag_on_failover allows ${sizeText(allowed)}`,
  old_timeline: ({ timeline, newest }: { readonly timeline: number; readonly newest: number }) =>
    `it is on timeline ${timeline}, the newest is ${newest}`,
  quorum_commit: ({ leader, missing }: { readonly leader: string; readonly missing: readonly string[] }) =>
    `too few votes after quorum commit: ${[...missing, leader].join(' or ')} may have acknowledged commits that it lacks`,
  not_synchronous: () => 'it is not synchronous',
  sync_unreadable: () => 'the key sync is missing or invalid, so it may lack acknowledged commits',
  lifeline_required: () => 'it has no working lifeline',
  watchdog_required: ({ message }: Message) => message,
  shutdown_missed: ({ leader }: Leader) => `it lacks the last WAL of ${leader}, which can be elected again`,
  own_timeline_unknown: () => 'its timeline is unknown, because its agent cannot open a replication connection to it',
  superseded_wal: ({ timeline, end }: { readonly timeline: number; readonly end: Lsn }) =>
    `it has WAL on timeline ${timeline} after ${formatLsn(end)}, where a later leader forked off`,
  starved: () => 'it receives no WAL, although the leader is writing',
  stray_wal_of_last: () => 'it holds WAL that the last leader never wrote',

  // Whose turn it is in an election.
  position_provisional: () => 'its WAL position is being checked again, because more WAL may have arrived',
  candidate_asked: ({ member }: Member) => `${member} is the requested candidate`,
  bids_awaited: ({ members }: Members) => `waiting for ${members.join(', ')} to enter the election`,
  better_awaited: ({ unready }: Unready) => `${unready} of its slots are not ready; waiting for a better candidate`,
  others_first: ({ members }: Members) => `it ranks behind ${members.join(', ')}`,

  // Why a leader gives its key back.
  switchover: () => 'switchover',
  no_data: () => 'it has no data',
  down_too_long: () => 'its server did not recover in time',
  server_unstartable: () => 'its server cannot be started',
  release_waits: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it must be released (${say(cause)}), but the server may still accept writes`,

  // Why a leader does not hand over yet.
  time_unreadable: () => 'its scheduled time is invalid',
  does_not_lead: ({ member }: Member) => `${member} is not the leader`,
  paused_without_candidate: () => 'a candidate must be named while the cluster is paused',
  paused_with_time: () => 'scheduled actions do not run while the cluster is paused',
  no_other_member: () => 'there is no other member with a running agent',
  nobody_at_site: ({ site }: { readonly site: string }) => `no other member is at the site ${site}`,
  none_ready: ({ causes }: { readonly causes: readonly Cause[] }, say: Say) => causes.map(say).join('; '),
  checkpoint_first: () => 'waiting for a checkpoint',
  request_unreadable: ({ message }: Message) => `the request is invalid: ${message}`,
  request_spent: () => 'there has been an election since the request was due, and a request is attempted only once',
  request_stale: () => 'its scheduled time passed more than a minute ago',
  candidate_unreadable: ({ member }: Member) => `the member key of ${member} cannot be read`,
  candidate_observes: ({ member }: Member) => `${member} runs with ha: observe and never promotes its server`,
  candidate_unfit: ({ member, cause }: Member & { readonly cause: Cause }, say: Say) =>
    `${member} cannot lead: ${say(cause)}`,
  password_rejected: ({ message }: Message) =>
    `a configured password is rejected (${message}); correct postgresql.authentication on every member, then run \`slotkeeper reload\``,
  candidate_silent: ({ members }: Members) => `there is no response from ${members.join(', ')}`,
  candidate_absent: ({ member }: Member) => `${member} is not a current member`,
  candidate_nofailover: ({ member }: Member) => `${member} is tagged nofailover`,
  candidate_down: ({ member, state }: { readonly member: string; readonly state: string }) =>
    `the server of ${member} is ${state}`,
  candidate_not_streaming: ({ member }: Member) => `${member} is not streaming from this server`,
  /** Without the exact lag: each new number would cause another write of the member key. */
  candidate_lags: ({ member, replay }: Member & { readonly replay?: 'paused' | 'behind' }) => {
    if (replay === undefined) return `${member} is more than 16 MiB of WAL behind`;
    const causes = replay === 'behind' ? ' (a conflicting query, recovery_min_apply_delay, or a backlog)' : '';
    return `WAL replay is ${replay} on ${member}${causes}`;
  },
  candidate_not_synchronous: ({ member }: Member) =>
    `${member} is not synchronous (slotkeeper failover promotes it anyway, which may lose commits)`,
  candidate_slots_unready: ({ member, slots }: { readonly member: string; readonly slots: readonly string[] }) =>
    `slots on ${member} are not ready: ${slots.join(', ')} (--unready-slots does not wait for them)`,
};

interface Member {
  readonly member: string;
}

interface Members {
  readonly members: readonly string[];
}

interface Leader {
  readonly leader: string;
}

interface Term {
  readonly term: number;
}

interface Unready {
  readonly unready: number;
}

interface Message {
  readonly message: string;
}
