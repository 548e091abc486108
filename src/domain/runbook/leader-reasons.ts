import { hint } from '../hints/hint.ts';
import { example } from '../hints/steps.ts';
import type { leaderReasons } from '../reason-words/leader.ts';
import type { replacedDataReasons } from '../reason-words/replaced-data.ts';
import type { ProblemCode } from '../problem.ts';
import type { Entry } from './entry.ts';

const startFormer = hint`Start the agent of that member. If its machine is permanently lost, ${example.failover()}.`;
const restoreOriginal = hint`Bring back a member with its original data. If none is left, ${example.failover()}.`;
const noNeed = 'Another eligible member takes over.';

type LeaderReasonCode = Exclude<keyof typeof leaderReasons | keyof typeof replacedDataReasons, ProblemCode>;

/** What keeps a member from leading, or a leader from handing over (`ha: manage`). */
export const leaderReasonEntries: Readonly<Record<LeaderReasonCode, Entry>> = {
  consul_unanswered: {
    means: 'The agent has just started, and Consul has not responded yet.',
    toDo: 'If this persists, check that the Consul agent on this host is running.',
  },
  no_session: {
    means: 'The agent cannot create a Consul session, which it needs to hold any key.',
    toDo: "Fix the error in the agent's log. Often the token lacks the permissions in `consul/policy.hcl`.",
  },
  name_taken_by_agent: {
    means: "Another agent is running under this member's name.",
    toDo: 'Give each member a unique `name`.',
  },
  leader_key_held: { means: 'Another member is the leader.' },
  already_promoted: {
    means:
      'A member is the primary on a newer timeline. It becomes the leader when the Consul session of the former primary expires.',
    toDo: 'Make sure that the former primary is stopped, and promote no other standby.',
  },
  several_primaries: {
    means: 'Two servers report that they are the primary.',
    toDo: 'See `slotkeeper explain two_primaries`.',
  },
  other_primaries: {
    means: 'Another server also reports that it is the primary.',
    toDo: 'See `slotkeeper explain two_primaries`.',
  },

  earlier_run_may_write: { means: 'The agent was restarted, and first resolves the state that its previous run left.' },
  earlier_run_holds_key: {
    means: 'The agent was restarted. It becomes the leader again once its previous session has ended.',
  },
  former_session_keeps_turn: {
    means: 'The agent was restarted while its server was stopped for a slot copy. The copy is completed first.',
  },
  former_session_replaced: { means: 'The agent was restarted. Its keys are being moved to the new session.' },

  foreign_to_scope: {
    means: 'This server does not belong to the cluster of this scope.',
    toDo: "Correct `scope` or `namespace` in the agent's file, or rebuild the server from the primary.",
  },
  foreign_to_leader: {
    means: 'This server and the leader belong to different clusters.',
    toDo: "Correct `scope` or `namespace` in the agent's file, or rebuild the server from the primary.",
  },
  foreign_left_alone: {
    means: 'The agent does not change a server that belongs to another cluster.',
    toDo: 'See `slotkeeper explain system_identifier`.',
  },

  lease_short: { means: 'The lease must be renewed first.' },
  lease_over: {
    means: 'The lease was not renewed in Consul in time, so this member is no longer the leader.',
    byItself: 'It takes part in the next election.',
    toDo: 'If this recurs, find out why Consul is slow: check its disks, network and servers.',
  },
  lease_over_stop_first: {
    means: 'The lease has expired, so the server must stop before this member can be the leader again.',
  },
  session_gone: {
    means: "Consul has invalidated this member's session, so it is no longer the leader.",
    toDo: 'If this recurs, check whether the Consul agent on this host was restarted or disconnected.',
  },
  writes_without_lease: { means: 'The server is stopped, because another member may already be the leader.' },
  writes_without_leading: {
    means: 'This member is not the leader, so its server must stop before any other action.',
  },
  term_over: { means: 'This member is no longer the leader, and abandons the actions that it had started.' },
  term_not_listed: {
    means: 'The agent records its term as leader in Consul before the server may accept writes.',
  },
  standby_cluster_unreadable: {
    means:
      'The configuration in Consul has an error, and this agent has no earlier one. It appears to describe a standby cluster, which must not accept writes.',
    toDo: 'Find the error with `slotkeeper show-config`, and correct it with `slotkeeper edit-config`. Removing `standby_cluster` there promotes the cluster.',
  },
  sync_key_awaited: { means: 'The agent records which standbys are synchronous before the server may accept writes.' },
  other_leads: { means: 'Another member is the leader.' },
  led_since: { means: 'Another member has been the leader in the meantime.' },
  positions_to_pass: {
    means:
      'The new primary accepts clients shortly, once its WAL is past every position that a consumer may have read.',
  },
  positions_out_of_reach: {
    means: 'Consumers have a position too far ahead for the WAL skip to reach, possibly from before a restore.',
    toDo: 'Give those consumers new slots and a new snapshot.',
  },
  skip_exceeds_limit: {
    means: 'The WAL skip is omitted to keep a slot valid. Consumers that were ahead of this primary miss changes.',
    toDo: 'Raise `max_slot_wal_keep_size`, and check `slotkeeper slots --history` for gaps.',
  },
  skip_exceeds_disk: {
    means:
      'The WAL skip is shortened or omitted so that the disk does not fill up. Consumers that were further ahead miss changes.',
    toDo: 'Free disk space for `pg_wal`, and check `slotkeeper slots --history` for gaps.',
  },
  no_privilege_to_pass: {
    means:
      "The agent's role lacks the privileges for the WAL skip. Consumers that were ahead of this primary miss changes.",
    toDo: hint`${example.grantSwitchWal()}, and give consumers that have read since the failover a new snapshot.`,
  },

  failsafe_without_us: {
    means: 'Consul is unreachable, and this leader is not in the member list of failsafe mode, so it stops.',
    toDo: 'Restore Consul.',
  },
  failsafe_agreed: {
    means: 'Consul is unreachable, and this member has agreed that the leader may continue.',
    toDo: 'Restore Consul.',
  },
  failsafe_may_have_agreed: {
    means:
      'The agent was restarted, and may have agreed earlier that the former leader may continue. It waits for that agreement to expire.',
  },

  patroni_is_primary: {
    means: 'A server that Patroni manages is the primary.',
    toDo: 'Switch over with `patronictl`, or stop that Patroni.',
  },
  former_may_write: {
    means: 'The former leader may still accept writes. No member takes over until it has stopped.',
    byItself: 'The wait ends with its lease at the latest.',
  },
  former_lease_lasts: {
    means:
      'The leader key was not released by its holder, so the former primary may accept writes until its lease ends.',
    toDo: 'Wait. The election starts within `ttl` plus any `watchdog.safety_margin`.',
  },
  former_may_write_restored: {
    means: 'Consul was restored from a snapshot. The last leader may still accept writes.',
    byItself: "The wait ends when that member's agent responds or its lease expires.",
    toDo: startFormer,
  },
  former_may_write_paused: {
    means: 'The former leader is not fenced while the cluster is paused, so no member takes over.',
    toDo: hint`${example.resume()}. Or, once that server is stopped, ${example.failover(null, '<member>', true)}.`,
  },
  former_unfenced: {
    means:
      'The former leader stopped fencing during a pause, and may not know that the pause has ended. No member takes over, however long it is silent.',
    byItself: 'The wait ends when its agent reaches Consul again.',
    toDo: hint`If its host is lost or was replaced, make sure that the old server is stopped. Then ${example.failover()}. Add \`--primary-stopped\` if a failover was already requested during the pause.`,
  },
  former_starts: {
    means:
      "The former leader's agent is alive and its data is intact, but its server is not running yet. It may have commits that no standby has.",
    byItself:
      'The election follows when the server has recovered, has failed to start three times, or makes no progress after `primary_start_timeout`.',
    toDo: hint`Wait, or ${example.failover()}.`,
  },
  former_is_primary: {
    means:
      "The former leader's server is normally stopped before its lease ends. If the wait lasts longer, its agent uses another Consul, both its agent and its lifeline hang or are gone, or its Patroni was killed. A server that is shutting down or out of connections counts as a primary. A restored copy that runs as a primary at that address has the same effect: stop it, and start no agent on it.",
    toDo: 'Restart the agent or Patroni on that host, with the Consul of the other members. Kill an agent or lifeline that hangs. If that is not possible, stop the agent, which would start the server again, and then the server in fast mode. Commits that no standby has received can be lost in either case.',
  },
  former_streams: {
    means:
      'The former leader is still sending WAL, so it may still accept writes. This member waits for its lease to expire.',
  },
  former_streams_without_patroni: {
    means: 'The former leader is still running, and its Patroni is not there to stop it.',
    toDo: 'Start that Patroni, or stop the server.',
  },
  former_may_miss_resume: {
    means: 'The former leader is given one lease period to learn that the cluster was resumed.',
  },
  former_awaited: {
    means: "This standby may lack the former leader's last commits, so it waits for that member to return.",
    byItself: 'It takes over after `ttl`.',
  },

  server_down: {
    means: 'PostgreSQL is not running on this member.',
    byItself: 'The agent starts it, unless the cluster is paused.',
    toDo: 'If it stays down, check the PostgreSQL log on that host.',
  },
  not_in_patroni: {
    means: "Patroni's keys have no member with this name or address that it may promote.",
    toDo: 'Start Patroni on that host. If Patroni is running without the tag `nofailover`, give the agent the same `name`.',
  },
  not_known_standby: { means: "The agent has not determined its server's role yet." },
  tagged_nofailover: {
    means: 'The tag `nofailover`, or a `failover_priority` of 0, prevents this member from becoming the leader.',
    toDo: "To make it eligible, remove the tag from its agent's file.",
  },
  behind_offer: { means: 'The server crashed, and must first replay the WAL that it had when it was elected.' },
  has_handed_over: { means: 'This member has just handed over, so another member is to become the leader.' },
  lacks_data: {
    means: 'This member lacks committed data, or may lack it. It does not become the leader automatically.',
    toDo: hint`Start the member that has the data. If that member is lost, ${example.failover()}.`,
  },
  heirs_absent: {
    means:
      'The agent has started beside a running primary, in a Consul that has no record of a leader and lacks members that could succeed it.',
    byItself:
      'It takes the leader key once their agents are here. If its lease ends first, the server is stopped, because they may have promoted another.',
    toDo: 'Check which Consul, scope and namespace the agent uses. To move a cluster to another Consul, pause it first.',
  },
  no_leader_record: {
    means:
      'Consul has no record of a leader: it is new, its keys were deleted, or this agent uses the wrong one. A primary may run elsewhere, and an absent member may have newer data.',
    byItself:
      'The data that last ran as the primary leads again, once the members that could have succeeded it have shown that they have no more.',
    toDo: 'Check which Consul, scope and namespace the agent uses, and start the agents of all members. If one is lost, run the command that `slotkeeper status` prints.',
  },
  no_room: {
    means: 'A promotion needs room for one more WAL file, and would end this server.',
    toDo: 'Enlarge that file system, or remove files that are not in the data directory. Never remove files in `pg_wal`.',
  },
  slots_required: {
    means: 'Slots on this member are not ready, so `promotion_guard: require` prevents its promotion.',
    byItself: noNeed,
    toDo: hint`Wait until the slots are ready. If no member is eligible, ${example.configureManaged([['promotion_guard', 'prefer']])}.`,
  },
  lags: {
    means: 'This member is further behind than `maximum_lag_on_failover` allows, or its lag is unknown.',
    byItself: noNeed,
    toDo: hint`If no member is eligible, start the former leader. Or ${example.failover()}.`,
  },
  old_timeline: {
    means: 'This member has missed the last failover, and lacks what was written since.',
    byItself: noNeed,
  },
  quorum_commit: {
    means: 'With quorum commit, too few members have shown that they have no more WAL than this one.',
    byItself: 'The standby with the most WAL takes over once enough members of the key `sync` have voted.',
    toDo: hint`Start one of the named members. If they are lost, ${example.failover()}.`,
  },
  not_synchronous: {
    means: 'Synchronous mode is on, and this member may lack acknowledged commits.',
    byItself: 'A synchronous member takes over.',
    toDo: hint`If none is left, ${example.failover()}.`,
  },
  data_replaced: {
    means:
      'The data directory was restored or copied after the key `sync` listed it, so the member neither leads nor votes.',
    byItself: 'Another listed member takes over. A leader lists this one again when it has caught up.',
    toDo: restoreOriginal,
  },
  data_older: {
    means:
      'The member has less WAL than the key `sync` records for it, as after a restored snapshot, so it neither leads nor votes.',
    byItself:
      'A server that was only restarted qualifies again when it has replayed its WAL. Otherwise another listed member takes over.',
    toDo: restoreOriginal,
  },
  sync_unreadable: {
    means: 'The key `sync` is missing or invalid, so it is unknown which standby has every commit.',
    byItself: 'A leader rewrites the key. The last leader can still be elected.',
    toDo: hint`If the last leader is lost, ${example.failover()} with the most advanced standby.`,
  },
  lifeline_required: {
    means: 'This member cannot lead, because it has no working lifeline.',
    toDo: 'See `slotkeeper explain lifeline_unavailable`.',
  },
  watchdog_required: {
    means: 'This member cannot lead, because its required watchdog is not usable.',
    toDo: 'See `slotkeeper explain watchdog_unusable`.',
  },
  shutdown_missed: {
    means: 'The stream to this standby broke during a switchover. Promoting it could lose commits.',
    byItself: 'A member that has all WAL is elected, if necessary the former leader.',
  },
  own_timeline_unknown: {
    means:
      'This standby does not stream, and the timeline in its control file may be outdated. It keeps running, but is not elected.',
    toDo: 'Check the passwords in `postgresql.authentication`, `pg_hba` and `max_wal_senders`.',
  },
  superseded_wal: {
    means: 'This member has WAL that a later leader abandoned, so it cannot become the leader.',
    byItself: noNeed,
  },
  starved: {
    means: 'This standby receives no WAL, although the leader is writing.',
    toDo: hint`Check the PostgreSQL log on this host. A standby with \`recovery_min_apply_delay\` reconnects only after that delay, so wait for it. For any other, if the leader has removed the required WAL, ${example.reinit()}. If the leader is lost, bring it back, or ${example.failover()}: this standby may then lack commits, or have some that the leader never made.`,
  },
  stray_wal_of_last: {
    means: 'This member has WAL that the last leader never wrote, so it cannot become the leader.',
    byItself: noNeed,
  },

  position_provisional: {
    means: "The agent checks its server's WAL position once more before it takes part in the election.",
  },
  candidate_asked: { means: 'An operator has named another member as the candidate, which takes precedence.' },
  bids_awaited: {
    means: 'An election is in progress. The other members have one second to report their WAL positions.',
  },
  better_awaited: { means: 'Slots on this member are not ready. A member with ready slots may take over first.' },
  others_first: { means: 'An election is in progress, and a better candidate takes precedence.' },

  switchover: { means: 'An operator has requested a switchover.' },
  no_data: { means: 'The member has no data, so it cannot lead. A leader releases the leader key.' },
  down_too_long: {
    means: "The leader's server did not recover within `primary_start_timeout`. Another member takes over.",
  },
  server_unstartable: {
    means: "The leader's server fails to start. Another member takes over.",
    toDo: 'Fix the error in the PostgreSQL log on that host.',
  },
  release_waits: { means: 'This member releases the leader key as soon as its server is known to accept no writes.' },

  time_unreadable: {
    means: 'The time of the scheduled switchover is invalid.',
    toDo: 'Schedule the switchover again.',
  },
  does_not_lead: {
    means: 'The member that the switchover names as the leader is not the leader.',
    toDo: 'Find the current leader with `slotkeeper list`.',
  },
  paused_without_candidate: {
    means: 'While the cluster is paused, a switchover requires a candidate.',
    toDo: hint`Name a candidate, or ${example.resume()}.`,
  },
  paused_with_time: {
    means: 'Scheduled actions do not run while the cluster is paused.',
    toDo: hint`${example.resume()}, or switch over now.`,
  },
  no_other_member: { means: 'There is no other member to take over.', toDo: 'Start another member.' },
  nobody_at_site: {
    means: 'The switchover names a site at which no member can take over.',
    toDo: "Check the members' sites with `slotkeeper list`, and name another site.",
  },
  none_ready: {
    means: 'No member can take over now. The message gives the reason for each.',
    byItself: 'A member that is behind catches up.',
    toDo: "Fix the cause for one of them. If a member's lag keeps growing, check the PostgreSQL log on its host.",
  },
  checkpoint_first: { means: 'The leader runs a checkpoint so that it can shut down quickly. This can take minutes.' },
  request_unreadable: {
    means: 'The key `failover` is invalid. The leader deletes it and keeps running.',
    toDo: hint`Correct the value, or ${example.switchover()}.`,
  },
  request_spent: {
    means: "The requested member did not take over, or the leader's agent was restarted. The request is deleted.",
    toDo: "Fix what the candidate's log reports, then repeat the request.",
  },
  request_stale: {
    means: 'The scheduled time was long past when the leader first saw the request. The request is deleted.',
    toDo: 'Check the date and the time zone, then repeat the request.',
  },
  candidate_unreadable: {
    means: "The candidate's member key is invalid.",
    byItself: 'Its agent rewrites the key.',
  },
  candidate_observes: {
    means: "The candidate's agent does not manage its server.",
    toDo: 'Set `ha: manage` there, or name another member.',
  },
  candidate_unfit: {
    means: 'The candidate would not take over, so the primary keeps running.',
    toDo: 'Fix the cause that the message names, or name another member.',
  },
  password_rejected: {
    means:
      'PostgreSQL rejects the configured superuser or replication password. Agents or standbys could not reconnect after a shutdown, so the server keeps running.',
    toDo: 'Correct `postgresql.authentication` on every member, run `slotkeeper reload`, then repeat the request.',
  },
  candidate_silent: {
    means: "The candidate's agent or server does not respond, so the primary keeps running.",
    toDo: 'Check that host, then repeat the request.',
  },
  candidate_absent: {
    means: 'The candidate is not a current member of the cluster.',
    toDo: 'Start its agent, or name another member.',
  },
  candidate_nofailover: { means: 'The candidate is tagged `nofailover`.', toDo: 'Name another member.' },
  candidate_down: { means: "The candidate's server is not running.", toDo: 'Start it, or name another member.' },
  candidate_not_streaming: {
    means: 'The candidate is not streaming from the leader, and would miss the last commits.',
    toDo: 'If this persists, check the PostgreSQL log on its host, or name another member.',
  },
  candidate_lags: { means: 'The candidate must catch up first.', toDo: 'If that takes too long, name another member.' },
  candidate_not_synchronous: {
    means: 'Synchronous mode is on, and the candidate is not synchronous.',
    toDo: 'Name a synchronous standby. `slotkeeper list` shows them.',
  },
  candidate_slots_unready: {
    means: 'Slots on the candidate are not ready. Their consumers would lose changes.',
    toDo: 'Wait until they are ready. To switch over without waiting for them, repeat the command with `--unready-slots`.',
  },
};
