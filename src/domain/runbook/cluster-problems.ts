import type { Entry } from './entry.ts';

/** Problems of the whole cluster: its leader, Consul and its members. */
export const clusterProblems = {
  no_leader: {
    means: 'There is no leader, so the cluster accepts no writes. The message says why this member cannot take over.',
    byItself:
      'With `ha: manage`, a member takes over as soon as one is eligible. In the other modes slotkeeper promotes nothing.',
    toDo: 'Start the last leader. If it is lost, promote a standby, which loses the commits that it lacks. With `ha: manage`, run the `slotkeeper failover` command that `slotkeeper status` prints. With `ha: observe`, run `slotkeeper promote` on the standby that `slotkeeper status` names. Beside Patroni, run `patronictl failover`. If the cluster is paused, run `slotkeeper resume`.',
    over: '`slotkeeper list` shows a leader.',
  },
  lifeline_unavailable: {
    means:
      'The lifeline, which stops a primary after its agent has died, cannot be started, does not answer or keeps exiting. This member cannot become the leader. If it is the leader and its agent dies, two servers can accept writes.',
    byItself: 'The agent keeps starting new lifelines. A primary keeps running.',
    toDo: "Read the agent's standard error. Reinstall missing files, or raise the limit that was reached. If that takes long, run `slotkeeper switchover`.",
  },
  watchdog_unusable: {
    means:
      '`watchdog.mode` is `required`, but the device is missing, not writable or too slow. This member cannot become the leader.',
    toDo: "Load the driver, give the agent's user write access, or shorten the timeout with `wdctl`.",
  },
  two_primaries: {
    means: 'Split brain: two servers report that they are the primary. Both may accept writes, which cannot be merged.',
    byItself: 'No slot is changed until only one primary remains.',
    toDo: "Immediately stop all but one of them; the message says which. Keep a copy of each stopped server's data directory, because clients may have written there. Then rebuild those servers as standbys.",
    over: '`slotkeeper list` shows one primary.',
  },
  older_timeline: {
    means:
      'This server runs as a primary, but the last leader published a later timeline. It is a former primary that has been started again, or an older backup. It lacks the commits of that timeline.',
    byItself:
      'Its agent does not take the leader key, so Consul and the REST API send no client to it. It still accepts the writes of clients that connect directly.',
    toDo: 'Stop this server, and bring back the newer primary or promote one of its standbys. Then rebuild this server as a standby. Only if all those servers are lost, or you have chosen to give up their commits, run `consul kv delete <namespace>/<scope>/status`: this server then leads.',
  },
  unproven_data: {
    means:
      'There is no leader, and this member may lack the latest commits. Its server is not started until another member is the leader.',
    byItself: 'The server starts as a standby as soon as there is a leader.',
    toDo: 'Start the last leader. If it is lost, run `slotkeeper failover --candidate <member>`.',
    over: '`slotkeeper list` shows a leader.',
  },
  led_elsewhere: {
    means:
      'This data directory last belonged to a cluster with another scope or namespace, so this member does not become the leader automatically.',
    toDo: "Correct `scope` or `namespace` in the agent's file. To continue under the new name, run `slotkeeper failover --candidate <member>`.",
    over: '`slotkeeper list` shows a leader.',
  },
  not_taken_over: {
    means:
      'This standby streams from a server that has no agent in this scope. Promoting it could result in two primaries, so it does not become the leader.',
    byItself: 'It follows that server as soon as an agent runs there.',
    toDo: 'Start the agent there, with the same scope, namespace and datacenter. If that server is permanently lost, run `slotkeeper failover --candidate <member>`.',
    over: '`slotkeeper list` shows a leader.',
  },
  diverged: {
    means:
      "This member's data has diverged from the leader's. With `ha: manage`, the configuration allows neither a rewind nor a new clone.",
    toDo: 'If you need none of the data that only this member has, rewind or rebuild it. With `ha: manage`, run `slotkeeper reinit <member>`, and set `use_pg_rewind` to rewind automatically next time.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  remote_primary: {
    means: 'This standby cluster receives no WAL from its remote primary.',
    byItself: 'The agent keeps retrying. The servers still accept read-only queries.',
    toDo: 'Check that the remote primary is running and accepts connections from this host. Correct `standby_cluster` with `slotkeeper edit-config`.',
    over: '`slotkeeper list` shows the leader as streaming.',
  },
  remote_slots: {
    means:
      'The leader of this standby cluster cannot read the slots of the remote primary. The local copies do not advance: they retain WAL on these servers, and old catalog rows on the remote primary.',
    byItself:
      'The agent keeps retrying. Slots that were ready stay usable, but their consumers will receive some changes twice.',
    toDo: 'The message names the error. If the remote primary refuses the connection, allow the replication role to connect to the database `postgres` in its `pg_hba.conf`, or correct the password. Run `slotkeeper promote-cluster` only if the other site is lost and you are certain that it accepts no more writes.',
    over: '`slotkeeper doctor` no longer reports it.',
  },
  no_stream: {
    means:
      'This standby is running, but receives no WAL from the leader. It falls behind, and a failover to it would lose commits. A standby with a `restore_command` does not report this; `slotkeeper status` warns that it does not stream.',
    byItself: 'PostgreSQL keeps retrying.',
    toDo: 'Check the PostgreSQL log on this host. A standby with `recovery_min_apply_delay` reconnects only after that delay, so wait for it. Any other needs a new copy if the leader has removed the required WAL. With `ha: manage`, run `slotkeeper reinit <member>`. Beside Patroni, run `patronictl reinit <scope> <member>`. With `ha: observe`, rebuild it from a new base backup.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  leader_host_failed: {
    means:
      "Consul cannot reach the host of the leader. The host is down or cut off, or only its Consul agent is. Consul's DNS no longer returns the primary.",
    byItself: 'The leader key expires within `ttl`, and `slotkeeper status` then names the standby to promote.',
    toDo: 'Check that host and its Consul agent. Do not promote a standby while the primary may be running.',
  },
  foreign_standby: {
    means:
      "Another server, possibly a clone of this machine, streams under this member's name. In synchronous mode, commits may wait for the wrong server.",
    toDo: 'Stop that server, or give it its own `application_name` and slot.',
  },
  member_name_taken: {
    means: "Another agent is running under this member's name. This agent does not change the keys of that name.",
    byItself: 'If the other agent has stopped, this one continues after `ttl`.',
    toDo: "Give each member a unique `name` in the agent's file, and restart the agent.",
  },
  mixed_managers: {
    means:
      'Some members are managed by Patroni, others by slotkeeper. Elections take longer, and with quorum commit this member cannot be elected.',
    toDo: 'Migrate the remaining members, the leader last. With quorum commit, first run `patronictl edit-config -s synchronous_mode=on`.',
  },
  unguarded: {
    means:
      'The cluster is paused, and this primary has no lease. No member replaces it automatically, but it is not fenced if you promote another server.',
    toDo: 'Run `slotkeeper resume` as soon as the maintenance is finished.',
  },
  failsafe_active: {
    means:
      'Consul is unreachable. This primary keeps running because all members agree. It stops if one of them stops responding.',
    byItself: 'Normal operation resumes when Consul is reachable again.',
    toDo: 'Restore Consul. Do not restart any member until then.',
  },
  failsafe_refused: {
    means:
      'Consul is unreachable, and not all members have agreed that this primary may continue. It stops at the end of its lease.',
    byItself: 'The agent asks again every second.',
    toDo: 'Immediately restore Consul, or the members named in the message.',
  },
  failsafe_unlisted: {
    means:
      'This member cannot become the leader, because it is not in the member list of failsafe mode. The former leader may continue without its consent.',
    byItself: 'A listed member takes over.',
    toDo: 'Start a member that the key `failsafe` lists. If none of them is running any longer, run the command that `slotkeeper status` prints.',
    over: '`slotkeeper list` shows a leader.',
  },
  session_renewal: {
    means:
      'The agent cannot renew its Consul session. When the session expires, this member loses its keys. With `ha: manage`, a primary then stops.',
    byItself: 'The agent retries, and creates a new session once the old one has expired.',
    toDo: 'Check that the Consul agent on this host is running, and that the Consul servers have a leader: `consul operator raft list-peers`.',
  },
  session_ttl: {
    means:
      'Consul rejects the session TTL derived from `ttl`. The session has a longer or shorter TTL, which changes the failover time accordingly.',
    toDo: 'Set `ttl` to the value in the message with `slotkeeper edit-config`, or `session_ttl_min` on the Consul servers.',
  },
  session_node: {
    means:
      "The agent's session ends whenever the Consul agent on this host is stopped, even for an upgrade. This member then loses its keys.",
    toDo: 'Grant the token the permissions in `consul/policy.hcl`, or set `leave_on_terminate = false` for the Consul agent.',
  },
  format_too_new: {
    means: 'A key in Consul or a local file has a newer format than this slotkeeper supports.',
    byItself:
      'The agent leaves it unchanged and keeps PostgreSQL running. Steps that need it wait, which can include a failover.',
    toDo: 'Install the release that wrote it, or a later one. `docs/formats.md` lists what waits for each format.',
  },
  key_unreadable: {
    means: 'A key in Consul has a value that the agent cannot parse. The value is ignored.',
    toDo: 'Inspect the key with `consul kv get`, and correct it. `consul/KEYS.md` describes the format.',
  },
  too_many_slots: {
    means:
      'The primary has more logical slots than slotkeeper protects. The next failover loses the slots in the message.',
    byItself: 'Declared slots and slots that were already protected stay protected.',
    toDo: 'Drop unused slots, or add those that need not survive a failover to `ignore_slots`.',
    over: '`slotkeeper slots` shows no unprotected slot.',
  },
} satisfies Readonly<Record<string, Entry>>;

const correctTheFile = 'Correct the file or the cluster configuration at the location in the message.';

/** Problems of the agent's file and of the cluster's configuration. */
export const configProblems = {
  config_invalid: {
    means: 'The cluster configuration in Consul has an error.',
    byItself:
      'A setting under a misspelled key keeps its last valid value. After any other error, all settings except `pause` do. An agent that has never read a valid configuration changes no slot.',
    toDo: 'Correct it with `slotkeeper edit-config`.',
    over: '`slotkeeper show-config` reports no errors.',
  },
  config_unknown: {
    means: 'The cluster configuration is invalid or deleted, and this member has no valid earlier one.',
    byItself:
      'A running server keeps its settings, and a primary continues to lead. The server is not started or promoted. Fencing and `pause` still work.',
    toDo: 'Run `slotkeeper show-config` to see the errors, and correct them with `slotkeeper edit-config`.',
  },
  config_deleted: {
    means:
      'The key `config` has existed, and is no longer in Consul. Or Consul has lost all keys, including the declarations of slots that slotkeeper created.',
    byItself:
      'A running agent keeps the last valid values, and a restarted one changes no slot. With `ha: manage`, the leader restores the key from its saved copy. In the other modes, if all keys were lost while no agent ran, the defaults apply, and logical slots that slotkeeper created stay protected.',
    toDo: 'Before you restart any agent, run `slotkeeper show-config`, which prints the values that a running agent remembers. Save them in a file, and write it with `slotkeeper edit-config --replace FILE`. To use the defaults, write `{}` to the key with `consul kv put`.',
  },
  slot_key_invalid: {
    means:
      'A key below `config/` has an error or a warning, is misplaced, or declares a slot that the key `config` also declares.',
    byItself: 'A rejected key affects only its own slot, which keeps its last valid declaration and is not dropped.',
    toDo: 'Correct the key with `consul kv put`, or remove it with `consul kv delete`.',
    over: '`slotkeeper show-config` reports no errors.',
  },
  slot_keys_unsupported: {
    means: 'There are keys below `config/slots/`, and the agent of a member is too old to read them.',
    byItself:
      'A new slot key takes effect once every member supports it. One that is already in effect stays in effect.',
    toDo: 'Upgrade slotkeeper on that member. If it is gone for good, run `slotkeeper forget-member`.',
  },
  agent_file: {
    means: "The agent's file was reloaded and has an error.",
    byItself: 'The agent keeps its previous settings. It would fail to start with this file.',
    toDo: 'Correct the file, then run `slotkeeper reload`.',
  },
  agent_file_kept: {
    means: "The agent's file has changes that take effect only after a restart of the agent.",
    toDo: 'Revert them, or restart the agent. With `ha: manage`, run `slotkeeper pause` first to keep PostgreSQL running.',
  },
  config_file: {
    means: 'The configuration file cannot be read.',
    toDo: 'Correct its path or permissions. `slotkeeper init` writes a new file.',
  },
  config_json: {
    means: 'The cluster configuration is not valid JSON.',
    toDo: 'Correct it with `slotkeeper edit-config`.',
  },
  config_missing: { means: 'A required setting is missing.', toDo: correctTheFile },
  config_unknown_key: {
    means: 'The setting name is not recognized.',
    toDo: `${correctTheFile} \`slotkeeper settings\` lists them all.`,
  },
  config_unused: {
    means: 'The setting is recognized, but has no effect here.',
    toDo: 'No action is required. Remove the setting if it is misleading.',
  },
  config_unsupported: {
    means: 'This is a Patroni setting that slotkeeper does not support.',
    toDo: 'Remove it, or keep using Patroni.',
  },
  config_type: { means: 'The value has the wrong type, for example text instead of a number.', toDo: correctTheFile },
  config_value: { means: 'The value is not allowed.', toDo: correctTheFile },
  config_adjusted: {
    means: 'The value is out of range. The nearest allowed value is used.',
    toDo: correctTheFile,
  },
  config_more: { means: 'There are more errors than are shown.', toDo: 'Correct those that are shown first.' },
  config_yaml: { means: 'The file is not valid YAML.', toDo: 'Correct it at the line and column in the message.' },
} satisfies Readonly<Record<string, Entry>>;
