import type { leaderReasons } from '../reason-words/leader.ts';
import type { ProblemCode } from '../problem.ts';
import type { Entry } from './entry.ts';

const startFormer =
  'Start the agent of that member. If its machine is gone for good: `slotkeeper failover --candidate <member>`.';
const noNeed = 'Another member that can lead takes over.';

/** What keeps a member from leading, or a leader from handing over (`ha: manage`). */
export const leaderReasonEntries: Readonly<Record<Exclude<keyof typeof leaderReasons, ProblemCode>, Entry>> = {
  consul_unanswered: {
    means: 'The agent has just started, and Consul has not answered it yet.',
    toDo: 'If it lasts, see whether the Consul agent on this host runs.',
  },
  no_session: {
    means: 'Consul gives the agent no session, without which it can hold no key.',
    toDo: '`slotkeeper doctor` tries to get one, and says why not. Often the token lacks the rights in `consul/policy.hcl`.',
  },
  name_taken_by_agent: {
    means: 'Another agent runs under the name of this member.',
    toDo: 'Give each member a `name` of its own.',
  },
  leader_key_held: { means: 'Another member leads.' },
  several_primaries: {
    means: 'Two servers say that they are the primary.',
    toDo: 'See `slotkeeper explain two_primaries`.',
  },
  other_primaries: {
    means: 'Another server says that it is the primary, too.',
    toDo: 'See `slotkeeper explain two_primaries`.',
  },

  earlier_run_may_write: { means: 'The agent was restarted, and settles first what its earlier run has left.' },
  earlier_run_holds_key: { means: 'The agent was restarted. It leads again when its earlier session has ended.' },
  former_session_keeps_turn: {
    means: 'The agent was restarted while its server was down for a copy. That is finished first.',
  },
  former_session_replaced: { means: 'The agent was restarted. Its keys change over to the new session.' },

  foreign_to_scope: {
    means: 'This server belongs to another cluster than the one that this scope is for.',
    toDo: "Correct `scope` or `namespace` in the agent's file, or rebuild the server from the primary.",
  },
  foreign_to_leader: {
    means: 'This server and the leader belong to different clusters.',
    toDo: "Correct `scope` or `namespace` in the agent's file, or rebuild the server from the primary.",
  },
  foreign_left_alone: {
    means: 'The agent touches no server of another cluster.',
    toDo: 'See `slotkeeper explain system_identifier`.',
  },

  lease_short: { means: 'The lease is renewed first.' },
  lease_over: {
    means: 'Consul has not renewed the lease in time, so this member leads no longer.',
    byItself: 'It takes part in the next election.',
    toDo: 'If it happens again, see why Consul is slow: its disk, its network, or its servers.',
  },
  lease_over_stop_first: { means: 'The server is stopped, since its lease is over. Then it may lead again.' },
  session_gone: {
    means: 'Consul has ended the session of this member, which leads no longer.',
    toDo: 'If it happens again, see whether the Consul agent here was restarted or cut off.',
  },
  writes_without_lease: { means: 'The server is stopped, since another member may lead by now.' },
  writes_without_leading: {
    means: 'The server has to stop before anything else is done, since this member does not lead.',
  },
  term_over: { means: 'This member no longer leads, and does not go on with what it had begun.' },
  term_not_listed: {
    means: 'The agent first writes down in Consul that this member leads. Then the server may write.',
  },
  standby_cluster_unreadable: {
    means:
      'The configuration in Consul has an error, and this agent knows no earlier one. It seems to be that of a standby cluster, which must not accept writes.',
    toDo: 'Mend it: `slotkeeper show-config`, `slotkeeper edit-config`. To promote the cluster: `slotkeeper edit-config --set standby_cluster=null`.',
  },
  sync_key_awaited: { means: 'The agent first writes down which standbys are synchronous. Then the server may write.' },
  other_leads: { means: 'Another member leads.' },
  led_since: { means: 'Another member has led in the meantime.' },
  positions_to_pass: {
    means: 'The new primary opens for clients in a moment, when no consumer can skip a change any more.',
  },
  positions_out_of_reach: {
    means: 'Consumers have a position that is too far ahead to be reached, from before a restored backup perhaps.',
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
    means: 'Consumers that were ahead of this primary skip changes.',
    toDo: 'Run the `GRANT` that `slotkeeper doctor` names, and give consumers that have read since the failover a new snapshot.',
  },

  failsafe_without_us: {
    means: 'Consul is away, and this leader is not in the list of members that failsafe mode goes by. It stops.',
    toDo: 'Bring Consul back.',
  },
  failsafe_agreed: {
    means: 'Consul is away, and this member has agreed that the leader goes on.',
    toDo: 'Bring Consul back.',
  },
  failsafe_may_have_agreed: {
    means: 'The agent was restarted, and may have let the former leader go on. It waits until that is over.',
  },

  patroni_is_primary: {
    means: 'A server that Patroni manages is the primary.',
    toDo: 'Hand over with `patronictl switchover`, or stop that Patroni.',
  },
  former_may_write: {
    means: 'The former leader may still accept writes. Nobody takes over before it has stopped.',
    byItself: 'That takes no longer than its lease.',
  },
  former_lease_lasts: {
    means:
      'The leader key was not released by its holder, so the former primary may accept writes until its lease ends.',
    toDo: 'Wait. The election starts within `ttl` plus any `watchdog.safety_margin`.',
  },
  former_may_write_restored: {
    means: 'Consul was restored from a snapshot. The member that led last may still accept writes.',
    byItself: 'It is over when the agent of that member has answered, or its lease has ended.',
    toDo: startFormer,
  },
  former_may_write_paused: {
    means: 'In a pause nobody stops the former leader, so nobody takes over.',
    toDo: '`slotkeeper resume`, or `slotkeeper failover --candidate <member>` when that server is stopped.',
  },
  former_streams: {
    means: 'The former leader still sends WAL, so it may still accept writes. Its lease is waited for.',
  },
  former_streams_without_patroni: {
    means: 'The former leader still runs, and no Patroni stops it.',
    toDo: 'Start that Patroni, or stop the server.',
  },
  former_may_miss_resume: { means: 'The former leader has the time of a lease to hear that the pause is over.' },
  former_awaited: {
    means: 'This standby may lack what the former leader wrote last, so it gives that one time to come back.',
    byItself: 'After `ttl` it leads without it.',
  },

  server_down: {
    means: 'PostgreSQL does not run on this member.',
    byItself: 'The agent starts it, unless the cluster is paused.',
    toDo: "If it stays down, see PostgreSQL's log on that host.",
  },
  not_known_standby: { means: 'The agent has still to find out what its server is.' },
  tagged_nofailover: {
    means: 'The tag `nofailover`, or a `failover_priority` of 0, keeps this member from leading.',
    toDo: "To let it lead, take the tag out of its agent's file.",
  },
  behind_offer: { means: 'The server has crashed, and replays first what it had when it was elected.' },
  has_handed_over: { means: 'This member has just handed over. Another one is to lead.' },
  lacks_data: {
    means: 'This member lacks something that was written, or may lack it. It does not lead by itself.',
    toDo: 'Start the member that has it. If that is lost: `slotkeeper failover --candidate <member>`, which loses what is lacking.',
  },
  slots_required: {
    means: 'Slots on this member are not ready, and `promotion_guard: require` keeps it from leading.',
    byItself: noNeed,
    toDo: 'See `slotkeeper slots`. If nobody can lead: `slotkeeper edit-config --set promotion_guard=prefer`.',
  },
  lags: {
    means: 'This member is further behind than `maximum_lag_on_failover` allows.',
    byItself: noNeed,
    toDo: 'If nobody can lead, start the former leader, or `slotkeeper failover --candidate <member>`, which loses what is lacking.',
  },
  old_timeline: {
    means: 'This member has missed the last failover, and lacks what was written since.',
    byItself: noNeed,
  },
  quorum_commit: {
    means: 'With quorum commit, too few members have shown that they have no more WAL than this one.',
    byItself: 'The standby with the most WAL takes over once enough members of the key `sync` have voted.',
    toDo: 'Start one of the named members. If they are lost: `slotkeeper failover --candidate <member>`, which may lose commits.',
  },
  not_synchronous: {
    means: 'Synchronous mode is on, and this member may lack commits that were acknowledged.',
    byItself: 'A synchronous member takes over.',
    toDo: 'If none is left: `slotkeeper failover --candidate <member>`, which may lose commits.',
  },
  sync_unreadable: {
    means: 'The key `sync` is missing or invalid, so it is unknown which standby has every commit.',
    byItself: 'A leader rewrites the key. The last leader can still be elected.',
    toDo: 'If the last leader is lost, run `slotkeeper failover --candidate` with the most advanced standby.',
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
    means: 'This member has WAL that a later leader did not build on. It does not lead with it.',
    byItself: noNeed,
  },
  starved: {
    means: 'This standby gets nothing, though the leader writes.',
    toDo: "See PostgreSQL's log here. If the leader has removed the WAL that is needed: `slotkeeper reinit <member>`.",
  },
  stray_wal_of_last: {
    means: 'This member has WAL that the last leader never wrote. It does not lead with it.',
    byItself: noNeed,
  },

  position_provisional: {
    means: 'The agent looks once more how far its server has got, before it takes part in the election.',
  },
  candidate_asked: { means: 'An operator has named another member, which goes first.' },
  bids_awaited: { means: 'An election goes on. Others have a second to say how far they have got.' },
  better_awaited: { means: 'Slots on this member are not ready. One on which they are may take over first.' },
  others_first: { means: 'An election goes on, and a member that has more goes first.' },

  switchover: { means: 'An operator has asked this leader to hand over.' },
  no_data: { means: 'The leader has lost its data, and gives the lead to another member.' },
  down_too_long: {
    means: "The leader's server did not come back within `primary_start_timeout`. Another member takes over.",
  },
  server_unstartable: {
    means: "The leader's server does not start. Another member takes over.",
    toDo: "Mend what PostgreSQL's log on that host names.",
  },
  release_waits: { means: 'This member gives the lead back as soon as its server is known not to write.' },

  time_unreadable: {
    means: 'The time of the planned switchover is not one.',
    toDo: 'Plan it anew: `slotkeeper switchover`.',
  },
  does_not_lead: {
    means: 'The member that is to hand over does not lead.',
    toDo: 'See with `slotkeeper list` who does.',
  },
  paused_without_candidate: {
    means: 'In a pause a switchover needs a candidate.',
    toDo: 'Name one, or `slotkeeper resume`.',
  },
  paused_with_time: {
    means: 'In a pause nothing is done at a given time.',
    toDo: '`slotkeeper resume`, or switch over now.',
  },
  no_other_member: { means: 'Nobody is there to take over.', toDo: 'Start another member.' },
  nobody_at_site: {
    means: 'A switchover names a site at which nobody can take over.',
    toDo: 'See with `slotkeeper list` who is where, and name another site.',
  },
  none_ready: {
    means: 'No member can take over now. The message says of each why.',
    byItself: 'A member that is behind catches up.',
    toDo: "Mend what is said of one of them. Where the lag grows, see PostgreSQL's log on that host.",
  },
  checkpoint_first: { means: 'The leader writes a checkpoint, so that it can stop quickly. That takes up to minutes.' },
  request_unreadable: {
    means: 'The key `failover` is invalid. The leader deletes it and keeps running.',
    toDo: 'Correct the value, or use `slotkeeper switchover`.',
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
  candidate_absent: { means: 'The candidate is not there.', toDo: 'Start its agent, or name another one.' },
  candidate_nofailover: { means: 'The candidate is tagged `nofailover`.', toDo: 'Name another one.' },
  candidate_down: { means: "The candidate's server does not run.", toDo: 'Start it, or name another one.' },
  candidate_not_streaming: {
    means: 'The candidate does not stream from the leader, and would lack what is written last.',
    toDo: 'If it lasts, see `slotkeeper doctor`, or name another one.',
  },
  candidate_lags: { means: 'The candidate catches up first.', toDo: 'If that takes too long, name another one.' },
  candidate_not_synchronous: {
    means: 'Synchronous mode is on, and the candidate is not synchronous.',
    toDo: 'Name a synchronous one. `slotkeeper list` shows them.',
  },
  candidate_slots_unready: {
    means: 'Slots on the candidate are not ready. Their consumers would lose changes.',
    toDo: 'See `slotkeeper slots`. `slotkeeper switchover --unready-slots` does not wait for them.',
  },
};
