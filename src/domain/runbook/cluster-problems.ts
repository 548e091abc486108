import { inProse } from '../../base/command.ts';
import { hint } from '../hints/hint.ts';
import { rebuild } from '../hints/site.ts';
import { step, example } from '../hints/steps.ts';
import { upgradeAdvice } from '../hints/plain.ts';
import type { Entry } from './entry.ts';

const startLastLeader = hint`Start the last leader. If it is lost, ${example.failover()}.`;

const streamLoginFixes = {
  manage: 'correct postgresql.authentication.replication.password and run `slotkeeper reload`',
  beside: "correct the replication password in Patroni's file",
  observe: 'correct primary_conninfo',
};

/** Problems of the whole cluster: its leader, Consul and its members. */
export const clusterProblems = {
  no_leader: {
    means:
      'There is no leader. The cluster accepts no writes, unless the primary runs without its agent. The message says why this member cannot take over.',
    byItself:
      'With `ha: manage`, a member takes over as soon as one is eligible. In the other modes slotkeeper promotes nothing.',
    toDo: ({ mode }) => {
      const first = 'follow the hint of `slotkeeper status`, which knows what still runs; if the last leader is lost';
      if (mode === 'manage') return hint`${first}, ${example.failover()} with the member and the options printed there`;
      if (mode === 'beside') return hint`${first}, ${example.patroniFailover()}`;
      return hint`${first}, make sure that it is stopped, then ${example.promote('the standby that status names')}`;
    },
    also: hint`If the cluster is paused, ${example.resume()}.`,
    over: '`slotkeeper list` shows a leader.',
  },
  lifeline_unavailable: {
    means:
      'The lifeline, which stops a primary after its agent has died, cannot be started, does not answer or keeps exiting. This member cannot become the leader. If it is the leader and its agent dies, two servers can accept writes.',
    byItself: 'The agent keeps starting new lifelines. A primary keeps running.',
    toDo: "check that slotkeeper and Node.js are still installed, and the agent's limits on memory, processes and open files",
    also: hint`The agent's standard error has details. If the repair takes long on a leader, ${example.switchover()}.`,
  },
  watchdog_unusable: {
    means:
      '`watchdog.mode` is `required`, but the device is missing, not writable or too slow. This member cannot become the leader.',
    toDo: "load the driver, give the agent's user write access, or shorten the timeout with `wdctl`; or change watchdog.mode and restart the agent",
  },
  two_primaries: {
    means: 'Split brain: two servers report that they are the primary. Both may accept writes, which cannot be merged.',
    byItself: 'No slot is changed until only one primary remains.',
    toDo: hint`Immediately ${example.stopPrimary('all but one of them')}; the message says which. Keep a copy of each stopped server's data directory, because clients may have written there. Then, with \`ha: observe\`, ${example.rejoin('each of them')}.`,
    over: '`slotkeeper list` shows one primary.',
  },
  older_timeline: {
    means:
      'This server runs as a primary, but the last leader published a later timeline, or in an empty Consul another member reports one. It is a former primary that has been started again, or an older backup. It lacks the commits of that timeline.',
    byItself:
      'Its agent does not take the leader key, so Consul and the REST API send no client to it. It still accepts the writes of clients that connect directly.',
    toDo: ({ member }) =>
      hint`${step.stopPrimary(member, null)}, and start the newer primary and its agent; if that server is lost for good, run \`slotkeeper explain older_timeline\``,
    also: hint`If it is lost, promote one of its standbys. Afterwards, with \`ha: observe\`, ${example.rejoin()}. Only if all those servers are lost, or you have chosen to give up their commits, ${example.forgetNewerTimeline()}: this server then leads. In an empty Consul, stop the agents of the members on the later timeline instead. A standby that is on the later timeline cannot follow it, and must be rebuilt: with \`ha: observe\`, ${example.rebuildStandby('<standby>')}.`,
  },
  unproven_data: {
    means:
      'There is no leader, and this member may lack the latest commits. Its server is not started until another member is the leader.',
    byItself: 'The server starts as a standby as soon as there is a leader.',
    toDo: startLastLeader,
    over: '`slotkeeper list` shows a leader.',
  },
  led_elsewhere: {
    means:
      'This data directory last belonged to a cluster with another scope or namespace, so this member does not become the leader automatically.',
    toDo: "correct scope or namespace in the agent's file",
    also: hint`To continue under the new name, ${example.failover()}.`,
    over: '`slotkeeper list` shows a leader.',
  },
  not_taken_over: {
    means:
      'This standby streams from a server that has no agent in this scope. Promoting it could result in two primaries, so it does not become the leader.',
    byItself: 'It follows that server as soon as an agent runs there.',
    toDo: 'start the agent beside that server, with the same scope, namespace and datacenter',
    also: hint`If that server is permanently lost, ${example.failover()}.`,
    over: '`slotkeeper list` shows a leader.',
  },
  diverged: {
    means:
      "This member's data has diverged from the leader's. With `ha: manage`, the configuration allows neither a rewind nor a new clone.",
    cases: {
      member: [
        'If you need none of the data that only this member has',
        (site) =>
          site.mode === 'manage'
            ? rebuild(site)
            : hint`${site.mode === 'beside' ? 'use pg_rewind' : step.rejoin(site.member)}, or ${rebuild(site)}`,
      ],
      site: [
        'In a standby cluster',
        hint`${step.configureManaged([['postgresql.use_pg_rewind', 'true']])}, or rebuild the cluster`,
      ],
    },
    also: 'With `ha: manage`, `use_pg_rewind` rewinds automatically next time.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  remote_primary: {
    means: 'This standby cluster receives no WAL from its remote primary.',
    byItself: 'The agent keeps retrying. The servers still accept read-only queries.',
    toDo: 'check that the remote primary is running and accepts connections from this host, or correct standby_cluster with `slotkeeper edit-config`',
    over: '`slotkeeper list` shows the leader as streaming.',
  },
  remote_slots: {
    means:
      'The leader of this standby cluster cannot read the slots of the remote primary. The local copies do not advance: they retain WAL on these servers, and old catalog rows on the remote primary.',
    byItself:
      'The agent keeps retrying. Slots that were ready stay usable, but their consumers will receive some changes twice.',
    cases: {
      refused: [
        'If `pg_hba.conf` there refuses the login',
        "allow the replication role to connect to the database in that server's pg_hba.conf",
      ],
      password: [
        'If the password is rejected',
        'correct postgresql.authentication.replication here, or the password of that role there',
      ],
      wrongServer: [
        'If it is not the primary of this data',
        'point standby_cluster at the current primary of that site with `slotkeeper edit-config`',
      ],
      error: ['After another error', 'that server is reachable; fix the error that it reports'],
      silent: [
        'If it does not answer',
        hint`fix the network or standby_cluster; only if that site is lost and certainly accepts no more writes, ${step.promoteCluster()}`,
      ],
    },
    over: '`slotkeeper doctor` no longer reports it.',
  },
  no_stream: {
    means:
      'This standby is running, but receives no WAL from the leader. It falls behind, and a failover to it would lose commits. A standby with a `restore_command` does not report this; `slotkeeper status` warns that it does not stream.',
    byItself: 'PostgreSQL keeps retrying.',
    cases: {
      slot: [
        'If the message names its slot',
        (_, slot: string = '<slot>') => hint`its physical slot does not exist; ${step.createPhysicalSlot(slot)}`,
      ],
      formerPrimary: [
        'If it still follows a former primary',
        ({ mode, member }) => (mode === 'observe' ? step.repoint(member) : ''),
      ],
      removed: [
        'If its slot there is invalidated',
        (site) => hint`the leader has removed WAL that it needs, so ${rebuild(site)}`,
      ],
      delayed: [
        'On a delayed standby',
        ({ mode }) =>
          `this standby has recovery_min_apply_delay, and PostgreSQL reconnects only after it has replayed the WAL that it has: wait for that, then see the PostgreSQL log; if the login fails, ${streamLoginFixes[mode ?? 'observe']}`,
      ],
      other: [
        'Otherwise',
        (site) =>
          hint`see the PostgreSQL log; if the login fails, ${streamLoginFixes[site.mode ?? 'observe']}; if the leader has removed the required WAL, ${rebuild(site)}`,
      ],
    },
    over: '`slotkeeper list` shows the member as streaming.',
  },
  leader_host_failed: {
    means:
      "Consul cannot reach the host of the leader. The host is down or cut off, or only its Consul agent is. Consul's DNS no longer returns the primary.",
    byItself: 'The leader key expires within `ttl`, and `slotkeeper status` then names the standby to promote.',
    toDo: (_, leader: string = 'the leader') => `check the host of ${inProse(leader)}, and its Consul agent`,
    also: 'Do not promote a standby while the primary may be running.',
  },
  foreign_standby: {
    means:
      "Another server, possibly a clone of this machine, streams under this member's name. In synchronous mode, commits may wait for the wrong server.",
    toDo: 'give that server its own application_name and slot, or disconnect it from the network',
  },
  member_name_taken: {
    means: "Another agent is running under this member's name. This agent does not change the keys of that name.",
    byItself: 'If the other agent has stopped, this one continues after `ttl`.',
    toDo: "give each member a unique name in its agent's file, and restart that agent",
  },
  mixed_managers: {
    means:
      'Some members are managed by Patroni, others by slotkeeper. Elections take longer, and with quorum commit this member cannot be elected.',
    toDo: 'migrate the remaining members: in any order during a pause, otherwise the leader last, with a switchover',
    also: 'With quorum commit, first change `synchronous_mode` to `on` with `patronictl edit-config`.',
  },
  unguarded: {
    means:
      'The cluster is paused, and this primary has no lease. No member replaces it automatically, but it is not fenced if you promote another server.',
    toDo: step.resumeUnguarded(),
    also: 'Do so as soon as the maintenance is finished.',
  },
  failsafe_active: {
    means:
      'Consul is unreachable. This primary keeps running because all members agree. It stops if one of them stops responding.',
    byItself: 'Normal operation resumes when Consul is reachable again.',
    toDo: 'restore Consul, and do not restart any member until then',
  },
  failsafe_refused: {
    means:
      'Consul is unreachable, and not all members have agreed that this primary may continue. It stops at the end of its lease.',
    byItself: 'The agent asks again every second.',
    toDo: 'immediately restore Consul, or the members that have not agreed',
  },
  failsafe_unlisted: {
    means:
      'This member cannot become the leader, because it is not in the member list of failsafe mode. The former leader may continue without its consent.',
    byItself: 'A listed member takes over.',
    toDo: 'start a member that the key failsafe lists',
    also: 'If none of them is running any longer, run the command that `slotkeeper status` prints.',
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
    toDo: (_, ttl: number | string = '<seconds>') =>
      hint`${step.setTtl(ttl)}, or set session_ttl_min on the Consul servers`,
  },
  session_node: {
    means:
      "The agent's session ends whenever the Consul agent on this host is stopped, even for an upgrade. This member then loses its keys.",
    toDo: (_, node: string = '<node>') =>
      `grant the token write access to node and session "${inProse(node)}" (\`slotkeeper policy agent\` prints the rules), or at least set \`leave_on_terminate = false\` in the configuration of the Consul agent`,
  },
  format_too_new: {
    means: 'A key in Consul or a local file has a newer format than this slotkeeper supports.',
    byItself:
      'The agent leaves it unchanged and keeps PostgreSQL running. Steps that need it wait, which can include a failover.',
    toDo: upgradeAdvice,
    also: '`docs/upgrade-slotkeeper.md` lists what waits for each format.',
  },
  key_unreadable: {
    means: 'A key in Consul has a value that the agent cannot parse. The value is ignored.',
    toDo: 'Inspect the key with `consul kv get`, and correct it. `consul/KEYS.md` describes the format.',
  },
  too_many_slots: {
    means:
      'The primary has more logical slots than slotkeeper protects. The next failover loses the slots in the message.',
    byItself: 'Declared slots and slots that were already protected stay protected.',
    toDo: 'add the slots that need not survive a failover to ignore_slots, or remove those that no consumer needs',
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
    toDo: 'correct it with `slotkeeper edit-config`',
    over: '`slotkeeper show-config` reports no errors.',
  },
  config_unknown: {
    means: 'The cluster configuration is invalid or deleted, and this member has no valid earlier one.',
    byItself:
      'A running server keeps its settings, and a primary continues to lead. The server is not started or promoted. Fencing and `pause` still work.',
    toDo: 'correct it with `slotkeeper edit-config`',
    also: '`slotkeeper show-config` shows the errors.',
  },
  config_deleted: {
    means:
      'The key `config` has existed, and is no longer in Consul. Or Consul has lost all keys, including the declarations of slots that slotkeeper created.',
    byItself:
      'A running agent keeps the last valid values, and a restarted one changes no slot. With `ha: manage`, the leader restores the key from its saved copy. In the other modes, if all keys were lost while no agent ran, the defaults apply, and logical slots that slotkeeper created stay protected.',
    cases: {
      key: [
        'If the key was deleted',
        hint`before you restart any agent, run \`slotkeeper show-config\`, which prints the values that a running agent remembers. Save the whole configuration in a file, and ${step.replaceConfig()}; to use the defaults, write {} to the key with consul kv put`,
      ],
      managed: [
        'With `ha: manage`',
        "start the agents of all members, and wait for a leader, which restores the key; this member's copy may be older than the leader's",
      ],
      declarations: [
        'If all keys were lost',
        hint`write the slot keys again with consul kv put, or put the whole configuration in a file and ${step.replaceConfig()}`,
      ],
    },
  },
  slot_key_invalid: {
    means:
      'A key below `config/` has an error or a warning, is misplaced, or declares a slot that the key `config` also declares.',
    byItself: 'A rejected key affects only its own slot, which keeps its last valid declaration and is not dropped.',
    toDo: 'correct the key with consul kv put, or remove it with consul kv delete',
    over: '`slotkeeper show-config` reports no errors.',
  },
  slot_keys_unsupported: {
    means: 'There are keys below `config/slots/`, and the agent of a member is too old to read them.',
    byItself:
      'A new slot key takes effect once every member supports it. One that is already in effect stays in effect.',
    toDo: (_, member: string = '<member>') =>
      hint`upgrade slotkeeper there, or declare the slots in the key config; if ${inProse(member)} is gone for good, ${step.forgetMember(member)}`,
  },
  agent_file: {
    means: "The agent's file was reloaded and has an error.",
    byItself: 'The agent keeps its previous settings. It would fail to start with this file.',
    toDo: 'correct the file, then run `slotkeeper reload`',
  },
  agent_file_kept: {
    means: "The agent's file has changes that take effect only after a restart of the agent.",
    toDo: hint`revert them, or restart the agent; with \`ha: manage\`, first ${step.pause()} to keep PostgreSQL running, and afterwards ${step.resume(null)}`,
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
    toDo: 'No action is required, unless the message names a protection that is lost. Remove the setting if it is misleading.',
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
