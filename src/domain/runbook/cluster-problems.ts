import type { Entry } from './entry.ts';

/** Problems of the whole cluster: its leader, Consul and its members. */
export const clusterProblems = {
  no_leader: {
    means: 'Nobody leads, so nobody can write. The message says what keeps this member from it.',
    byItself: 'A member takes over as soon as one is able to.',
    toDo: 'Start the member that led last. If it is lost: `slotkeeper failover --candidate <member>`, which may lose what that member lacks. In a pause: `slotkeeper resume`.',
    over: '`slotkeeper list` shows a leader.',
  },
  watchdog_unusable: {
    means:
      '`watchdog.mode` is `required`, but the device is missing, not writable or too slow. This member cannot become the leader.',
    toDo: "Load the driver, give the agent's user write access, or shorten the timeout with `wdctl`.",
  },
  two_primaries: {
    means: 'Two servers say that they are the primary. Both may accept writes, and these can not be merged.',
    byItself: 'No slot is changed until there is one primary.',
    toDo: 'At once: stop all but one of them; the message says which. Keep a copy of the data directory of each that you stop, since clients may have written there. Then rebuild them as standbys.',
    over: '`slotkeeper list` shows one primary.',
  },
  unproven_data: {
    means:
      'Nobody leads, and the data here may lack what was written last. The server is not started before another member leads.',
    byItself: 'It starts, and follows, as soon as somebody leads.',
    toDo: 'Start the member that led last. If it is lost: `slotkeeper failover --candidate <member>`.',
    over: '`slotkeeper list` shows a leader.',
  },
  led_elsewhere: {
    means: 'The data here was last led under another scope or namespace. This member does not lead with it by itself.',
    toDo: "Correct `scope` or `namespace` in the agent's file. If the cluster is to go on under the new name: `slotkeeper failover --candidate <member>`.",
    over: '`slotkeeper list` shows a leader.',
  },
  not_taken_over: {
    means:
      'This standby gets its WAL from a server that has no agent in this scope. The two could both become primary, so this one does not lead.',
    byItself: 'It follows as soon as an agent runs beside that server.',
    toDo: 'Start the agent there, with the same scope, namespace and data centre. If that server is gone for good: `slotkeeper failover --candidate <member>`.',
    over: '`slotkeeper list` shows a leader.',
  },
  diverged: {
    means:
      'The data here has gone another way than that of the leader, and the configuration allows neither a rewind nor a fresh copy.',
    toDo: 'If you need nothing that only this member has: `slotkeeper reinit <member>`. To have it done next time, set `use_pg_rewind`.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  remote_primary: {
    means: 'This standby cluster gets nothing from its remote primary.',
    byItself: 'The agent goes on asking. The servers can be read from.',
    toDo: 'See whether that server runs and lets this host in. Correct `standby_cluster` with `slotkeeper edit-config`.',
    over: '`slotkeeper list` shows the leader as streaming.',
  },
  remote_slots: {
    means:
      'The leader of this standby cluster can not read the slots of the remote primary. The copies here stand still: they hold WAL on these servers, and old catalog rows on the remote primary.',
    byItself:
      'The agent goes on asking. Slots that were ready stay usable, and their consumers get some changes again.',
    toDo: 'The problem names the failure. Where that server answers, mend what it refuses: let the role for replication into the database `postgres` there, in `pg_hba.conf`, or correct its password. Only if it does not answer because the other site is lost, and certainly writes no more: `slotkeeper promote-cluster`.',
    over: '`slotkeeper doctor` says nothing of it any more.',
  },
  no_stream: {
    means:
      'This standby runs and answers, but gets nothing new from the leader. It falls behind and can not take over.',
    byItself: 'PostgreSQL goes on trying.',
    toDo: "See PostgreSQL's log here. If the leader has removed the WAL that is needed: `slotkeeper reinit <member>`.",
    over: '`slotkeeper list` shows the member as streaming.',
  },
  foreign_standby: {
    means:
      'Another server streams under the name of this member. It may be a copy of the machine. In synchronous mode commits may wait for the wrong server.',
    toDo: 'Stop that server, or give it an `application_name` and a slot of its own.',
  },
  member_name_taken: {
    means: 'Another agent runs under the name of this member. This one leaves the keys of that name alone.',
    byItself: 'If the other one is gone, this one goes on after `ttl`.',
    toDo: "Give each member a `name` of its own in the agent's file, and start the agent again.",
  },
  mixed_managers: {
    means:
      'Some members are managed by Patroni, others by slotkeeper. Elections take longer; with quorum commit this member can not be elected.',
    toDo: 'Change the others over, too, the leader last. With quorum commit first `patronictl edit-config -s synchronous_mode=on`.',
  },
  unguarded: {
    means: 'The cluster is paused, and this primary has no lease. Nothing stops it when another server is promoted.',
    toDo: '`slotkeeper resume` as soon as your work is done.',
  },
  failsafe_active: {
    means:
      'Consul is away. This primary goes on, since all members agree. If one of them stops answering, the primary stops.',
    byItself: 'All is as before when Consul is back.',
    toDo: 'Bring Consul back. Restart no member meanwhile.',
  },
  failsafe_refused: {
    means: 'Consul is away, and not all members agree that this primary goes on. It stops at the end of its lease.',
    byItself: 'The agent asks again every second.',
    toDo: 'At once: bring Consul back, or the members in the message.',
  },
  failsafe_unlisted: {
    means:
      'This member can not lead: it was not known when failsafe mode last counted the members. The former leader may go on without its word.',
    byItself: 'A listed member takes over.',
    toDo: 'Bring back a member that the key `failsafe` lists. If none of them runs any more: `consul kv delete <namespace>/<scope>/failsafe`.',
    over: '`slotkeeper list` shows a leader.',
  },
  session_renewal: {
    means:
      "Consul does not renew the agent's session. When it ends, this member loses its keys. With `ha: manage` a primary then stops.",
    byItself: 'The agent tries again, and makes a new session when the old one is gone.',
    toDo: 'See whether the Consul agent on this host runs, and whether its servers have a leader: `consul operator raft list-peers`.',
  },
  session_ttl: {
    means:
      'Consul does not take the TTL that follows from `ttl`. The session lives longer or shorter, and so does the wait for a failover.',
    toDo: 'Set `ttl` to the value in the message with `slotkeeper edit-config`, or `session_ttl_min` on the Consul servers.',
  },
  session_node: {
    means:
      "The agent's session ends whenever the Consul agent on this host is stopped, also for an upgrade. Then this member loses its keys.",
    toDo: 'Give the token the rights in `consul/policy.hcl`, or set `leave_on_terminate = false` for the Consul agent.',
  },
  format_too_new: {
    means: 'A key in Consul or a local file has a newer format than this slotkeeper supports.',
    byItself:
      'The agent leaves it unchanged and keeps PostgreSQL running. Steps that need it wait, which can include a failover.',
    toDo: 'Install the release that wrote it, or a later one. `docs/formats.md` lists what waits for each format.',
  },
  key_unreadable: {
    means: 'A key in Consul holds something that the agent can not read. What it says does not count.',
    toDo: 'Look at it with `consul kv get`, and correct it. What belongs there is in `consul/KEYS.md`.',
  },
  too_many_slots: {
    means:
      'The primary has more logical slots than slotkeeper protects. The next failover loses the slots in the message.',
    byItself: 'Declared slots and slots that were already protected stay protected.',
    toDo: 'Drop unused slots, or add those that need not survive a failover to `ignore_slots`.',
    over: '`slotkeeper slots` shows no unprotected slot.',
  },
} satisfies Readonly<Record<string, Entry>>;

const correctTheFile = "Correct the file or the cluster's configuration at the place in the message.";

/** Problems of the agent's file and of the cluster's configuration. */
export const configProblems = {
  config_invalid: {
    means: "The cluster's configuration in Consul has a mistake.",
    byItself:
      'A setting under a misspelled key keeps its last good value. After any other error, all settings but `pause` do. An agent that has never read a valid configuration changes no slot.',
    toDo: 'Correct it with `slotkeeper edit-config`.',
    over: '`slotkeeper show-config` names no mistake.',
  },
  config_unknown: {
    means: 'The cluster configuration is invalid, and this member has no valid earlier one.',
    byItself:
      'A running server keeps its settings, and a primary continues to lead. The server is not started or promoted. Fencing and `pause` still work.',
    toDo: 'Run `slotkeeper show-config` to see the errors, and correct them with `slotkeeper edit-config`.',
  },
  agent_file: {
    means: "The agent's file was read again and has a mistake.",
    byItself: 'The agent goes on with what it read before. It would not start again with this file.',
    toDo: 'Correct the file, then `slotkeeper reload`.',
  },
  agent_file_kept: {
    means: "The agent's file has changes that count only when the agent is started again.",
    toDo: 'Take them back, or restart the agent. With `ha: manage`, `slotkeeper pause` first keeps PostgreSQL running.',
  },
  config_file: {
    means: 'The configuration file can not be read.',
    toDo: 'Correct its name or its rights. `slotkeeper init` writes one.',
  },
  config_json: {
    means: "The cluster's configuration is not JSON.",
    toDo: 'Correct it with `slotkeeper edit-config`.',
  },
  config_missing: { means: 'A setting is missing that has no default.', toDo: correctTheFile },
  config_unknown_key: {
    means: 'There is no setting of that name.',
    toDo: `${correctTheFile} \`slotkeeper settings\` lists them all.`,
  },
  config_unused: {
    means: 'The setting is known, and not used here.',
    toDo: 'Nothing has to be done. Take it out if it misleads.',
  },
  config_unsupported: {
    means: 'The setting is one of Patroni that slotkeeper does not have.',
    toDo: 'Take it out, or stay with Patroni.',
  },
  config_type: { means: 'The value is of the wrong kind: a word where a number belongs, say.', toDo: correctTheFile },
  config_value: { means: 'The value is not allowed.', toDo: correctTheFile },
  config_adjusted: {
    means: 'The value is out of bounds. The nearest one that is allowed is used.',
    toDo: correctTheFile,
  },
  config_more: { means: 'There are more mistakes than are shown.', toDo: 'Correct those that are shown first.' },
  config_yaml: { means: 'The file is not YAML.', toDo: 'Correct it at the line and column in the message.' },
} satisfies Readonly<Record<string, Entry>>;
