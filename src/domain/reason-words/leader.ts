import { shell } from '../../base/command.ts';
import { sizeText } from '../../base/size.ts';
import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

/** What keeps a member from leading, its server from accepting writes, or a request from being done (`ha: manage`). */
export const leaderReasons = {
  consul_unanswered: () => 'Consul has not answered yet',
  no_session: () => 'there is no Consul session',
  no_leader: () => 'there is no leader',
  name_taken_by_agent: ({ member }: Member) => `another agent runs under the name ${member}`,
  leader_key_held: ({ member }: { readonly member: string | null }) => `${member ?? 'somebody'} holds it`,
  several_primaries: ({ members }: Members) => `several servers say to be the primary: ${members.join(', ')}`,
  other_primaries: ({ members }: Members) => `${members.join(', ')} also says to be the primary`,

  // What an earlier run of the agent has left.
  earlier_run_may_write: () => 'an earlier run held it, and the server may still accept writes',
  earlier_run_holds_key: () => 'an earlier run of this agent still holds the leader key',
  former_session_keeps_turn: () => 'it has the turn to restart, and the server that was stopped in it is not up yet',
  former_session_replaced: () => 'the member key changes over from it',

  // Which cluster the server belongs to.
  server_too_old: ({ version, oldest }: { readonly version: string; readonly oldest: number }) =>
    `this server is PostgreSQL ${version}; ${oldest} is the oldest that can advance a slot`,
  wal_level: ({ level }: { readonly level: string }) => `wal_level is ${level}, logical slots need logical`,
  foreign_to_scope: ({ identifier, scope }: { readonly identifier: string; readonly scope: string }) =>
    `this server's system identifier is ${identifier}, the scope's is ${scope}: it belongs to another cluster`,
  foreign_to_leader: ({
    identifier,
    leader,
    leading,
  }: {
    readonly identifier: string;
    readonly leader: string;
    readonly leading: string;
  }) => `this server's system identifier is ${identifier}, that of ${leader}, the leader, is ${leading}`,
  foreign_left_alone: () => 'it belongs to another cluster, and is left alone',
  led_elsewhere: ({ ledUnder, here }: { readonly ledUnder: string; readonly here: string }) =>
    `its data was last led under ${ledUnder}, and this agent's file says ${here}`,
  not_taken_over: ({ source }: { readonly source: string }) =>
    `it gets its WAL from ${source}, which no agent of this scope has taken over`,

  // The lease, and what replaces it.
  lease_short: () => 'too little is left of the lease',
  lease_over: () => 'the lease ran out',
  lease_over_stop_first: () => 'its lease ran out: it has to be stopped before it may lead again',
  session_gone: () => 'the session is gone',
  writes_without_lease: () => 'it accepts writes without a lease',
  writes_without_leading: () => 'the server may accept writes, and this member does not lead',
  term_over: () => 'its term is over',
  term_not_listed: ({ term }: Term) => `term ${term} is not listed yet`,
  standby_cluster_unreadable: () =>
    'the key config can not be read, and names a remote primary: a promotion could let two sites accept writes',
  sync_key_awaited: () => 'the key sync does not name this leader alone yet',
  other_leads: ({ leader }: Leader) => `${leader} leads`,
  led_since: ({ leader }: Leader) => `${leader} has led since`,
  positions_to_pass: () => 'its WAL has still to pass the positions that consumers of the former primary may have',
  positions_out_of_reach: ({ bytes }: { readonly bytes: bigint }) => `it is ${bytes} bytes away`,
  skip_exceeds_limit: ({ slot }: { readonly slot: string }) =>
    `the WAL skip would invalidate slot ${slot} under max_slot_wal_keep_size, and the agent cannot use ALTER SYSTEM`,
  skip_exceeds_disk: () => 'pg_wal has too little free space for the WAL skip',
  no_privilege_to_pass: () => 'the agent may not execute pg_switch_wal() and pg_create_restore_point(text)',

  // Failsafe mode: a leader goes on without Consul while all members agree.
  failsafe_without_us: () => 'the key failsafe does not list this member',
  failsafe_unlisted: () => 'it is not in the key failsafe: whoever led last may go on without its word',
  failsafe_agreed: ({ leader }: Leader) => `it has agreed that ${leader} leads on without Consul`,
  failsafe_may_have_agreed: () => 'its agent was just started, and may have agreed that the former leader goes on',

  // The former leader, which may still accept writes.
  patroni_is_primary: ({ member }: Member) => `${member}, which a Patroni manages, still says to be the primary`,
  former_may_write: ({ leader }: Leader) => `${leader}, who led last, may still accept writes`,
  former_lease_lasts: ({ leader }: Leader) => `${leader} has lost the leader key, but its lease may not have ended yet`,
  former_may_write_restored: ({ leader }: Leader) =>
    `${leader}, who led last, may still accept writes: Consul was restored from a snapshot`,
  former_may_write_paused: ({ leader }: Leader) =>
    `${leader}, who led last, may still accept writes: nobody stops it while the cluster is paused`,
  former_streams: ({ leader }: Leader) => `it still receives WAL from ${leader}`,
  former_streams_without_patroni: ({ leader }: Leader) =>
    `it still receives WAL from ${leader}, whose Patroni is gone: start that Patroni, or stop the server`,
  former_may_miss_resume: ({ leader }: Leader) => `${leader}, who led last, may not have heard that the pause is over`,
  former_awaited: ({ leader }: Leader) =>
    `its server was started after ${leader} had gone, and may lack what that wrote last: ${leader} is waited for`,

  // What a candidate lacks.
  server_down: () => 'its server does not run',
  not_known_standby: () => 'its server is not known to be a standby',
  tagged_nofailover: () => 'it is tagged nofailover',
  promotion_failed: ({ message }: Message) => `its promotion failed: ${message}`,
  behind_offer: ({ timeline, offered }: { readonly timeline: number; readonly offered: number }) =>
    `its server is on timeline ${timeline}, and was on ${offered} when it went for the leader key`,
  has_handed_over: () => 'it has handed over',
  lacks_data: ({ cause, member }: { readonly cause: Cause; readonly member: string }, say: Say) =>
    `${say(cause)} (${shell`slotkeeper failover --candidate ${member}`.text} has it lead, and loses what it lacks)`,
  slots_required: ({ unready }: Unready) => `${unready} of its slots are not ready, and promotion_guard requires all`,
  lags: ({ bytes, allowed }: { readonly bytes: bigint; readonly allowed: number }) =>
    `it is ${sizeText(bytes)} behind, and maximum_lag_on_failover allows ${sizeText(allowed)}`,
  old_timeline: ({ timeline, newest }: { readonly timeline: number; readonly newest: number }) =>
    `it is on timeline ${timeline}, the newest is ${newest}`,
  quorum_commit: ({ leader, missing }: { readonly leader: string; readonly missing: readonly string[] }) =>
    `too few votes after quorum commit: ${[...missing, leader].join(' or ')} may have acknowledged commits that it lacks`,
  not_synchronous: () => 'it is not synchronous',
  sync_unreadable: () => 'the key sync is missing or invalid, so it may lack acknowledged commits',
  watchdog_required: ({ message }: Message) => message,
  shutdown_missed: ({ leader }: Leader) => `it lacks the last WAL of ${leader}, which can lead again`,
  own_timeline_unknown: () => 'its timeline is unknown, because its agent cannot open a replication connection to it',
  superseded_wal: ({ timeline, end }: { readonly timeline: number; readonly end: Lsn }) =>
    `it has WAL on timeline ${timeline} after ${formatLsn(end)}, where a later leader left it`,
  starved: () => 'it receives nothing, and the leader has gone on writing',
  stray_wal_of_last: () => 'it holds WAL that the last leader never wrote',

  // Whose turn it is in an election.
  position_provisional: () => 'its server is looked at once more: WAL may have come since',
  candidate_asked: ({ member }: Member) => `${member} is asked to lead`,
  bids_awaited: ({ members }: Members) => `it waits for the bids of ${members.join(', ')}`,
  better_awaited: ({ unready }: Unready) => `${unready} of its slots are not ready: a better one may come`,
  others_first: ({ members }: Members) => `${members.join(', ')} is before it`,

  // Why a leader gives its key back.
  switchover: () => 'switchover',
  no_data: () => 'it has no data',
  down_too_long: () => 'its server did not come back in time',
  server_unstartable: () => 'its server can not be started',
  release_waits: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it is to be released (${say(cause)}), but the server may still accept writes`,

  // Why a leader does not hand over yet.
  time_unreadable: () => 'its time can not be read',
  does_not_lead: ({ member }: Member) => `${member} does not lead`,
  paused_without_candidate: () => 'the cluster is paused, in which a candidate has to be named',
  paused_with_time: () => 'the cluster is paused, in which nothing is done at a given time',
  no_other_member: () => 'there is no other member',
  nobody_at_site: ({ site }: { readonly site: string }) => `no other member is at the site ${site}`,
  none_ready: ({ causes }: { readonly causes: readonly Cause[] }, say: Say) => causes.map(say).join('; '),
  checkpoint_first: () => 'a checkpoint is written first',
  request_unreadable: ({ message }: Message) => `the request is invalid: ${message}`,
  request_spent: () => 'there has been an election since the request was due, and a request is attempted only once',
  request_stale: () => 'its scheduled time passed more than a minute ago',
  candidate_unreadable: ({ member }: Member) => `the member key of ${member} cannot be read`,
  candidate_observes: ({ member }: Member) => `${member} runs with ha: observe and never promotes its server`,
  candidate_unfit: ({ member, cause }: Member & { readonly cause: Cause }, say: Say) =>
    `${member} cannot lead: ${say(cause)}`,
  password_rejected: ({ message }: Message) =>
    `a configured password is rejected (${message}); correct postgresql.authentication on every member, then run \`slotkeeper reload\``,
  candidate_silent: ({ members }: Members) => `there is no sign of life from ${members.join(', ')}`,
  candidate_absent: ({ member }: Member) => `${member} is not there`,
  candidate_nofailover: ({ member }: Member) => `${member} is tagged nofailover`,
  candidate_down: ({ member, state }: { readonly member: string; readonly state: string }) =>
    `the server of ${member} is ${state}`,
  candidate_not_streaming: ({ member }: Member) => `${member} does not stream from this server`,
  /** Without the exact lag: each new number would cause another write of the member key. */
  candidate_lags: ({ member }: Member) => `${member} is more than 16 MiB of WAL behind`,
  candidate_not_synchronous: ({ member }: Member) =>
    `${member} is not synchronous (slotkeeper failover hands over to it, and loses what it lacks)`,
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
