import { hint } from '../hints/hint.ts';
import { example } from '../hints/steps.ts';
import type { slotReasons } from '../reason-words/slots.ts';
import type { standbyReasons } from '../reason-words/standbys.ts';
import { afterLoss } from './after-loss.ts';
import type { Entry } from './entry.ts';

const startConsumer = hint`Start the consumer. If it is connected but has nothing to read, ${example.writeHeartbeat()}.`;

const allowRestart = hint`If the problem \`restart_never\` names the slot, ${example.allowRestart()}, or start the consumer.`;
const advancedAgain =
  'The agent advances the copy again. If that is not enough and the consumer is idle, it replaces the copy.';
const copiedIfIdle =
  'This resolves when the consumer advances. If it is idle for ten seconds, the agent makes a file copy.';

/** Why a slot is not `ready`: the codes in `slotkeeper slots`, REST and Consul's check. */
export const slotReasonEntries: Readonly<Record<Exclude<keyof typeof slotReasons, 'told'>, Entry>> = {
  not_created: { means: 'The agent is about to create this declared slot. If that fails, it reports a problem.' },
  not_created_by_leader: {
    means: 'This primary does not hold the leader key, so its agent creates no slots.',
    toDo: 'If this persists, `slotkeeper list` shows which member holds the key, and `slotkeeper plan` shows why this one does not.',
  },
  awaits_publications: {
    means: 'The declaration of this slot names publications that the agent has not found in its database yet.',
    byItself: 'The slot is created a few seconds after they exist.',
    toDo: 'Create the publications, or correct their names with `slotkeeper edit-config`.',
  },
  being_created: {
    means: 'PostgreSQL finishes creating the slot once the running transactions have ended.',
    toDo: 'If this persists, end the oldest transaction on the primary. The problem `slot_waits_for_transaction` names it.',
  },
  no_wal_reserved: {
    means: 'This physical slot has not been used yet. It retains WAL from its first use.',
  },
  temporary: {
    means: 'The slot is dropped when its consumer disconnects. Temporary slots are never copied to standbys.',
  },
  no_position: { means: 'PostgreSQL is still creating the slot.' },
  invalidated: {
    means:
      "PostgreSQL has invalidated the slot, for the reason in the message. If this is the primary, the slot's consumer has lost changes, unless a standby still has a usable copy (`last_copy`).",
    byItself: 'On a standby, the slot is recreated.',
    toDo: hint`On the primary, unless a standby has such a copy: ${afterLoss()}`,
  },
  wal_removed: {
    means: 'The primary has removed WAL that the standby using this physical slot still needs.',
    byItself:
      'The slot is replaced; for an absent member, when that member returns. A standby with a `restore_command` fetches the WAL from the archive.',
    toDo: hint`Without an archive, rebuild the standby. With \`ha: observe\`, ${example.rebuildStandby()}. With \`ha: manage\`, ${example.reinit()}. To prevent this in future, raise \`max_slot_wal_keep_size\`.`,
  },
  wal_missing: {
    means:
      "This standby lacks a WAL file at or after the slot's restart position. After a promotion, the consumer could not read from the slot.",
    byItself: 'The slot is recreated.',
  },
  changes_lost: {
    means: 'The consumer of this slot cannot receive the changes from the position in the message onward.',
    toDo: afterLoss(),
    over: '`slotkeeper slots` no longer shows the slot as lost.',
    details: [
      'A change made after a snapshot but before the slot exists reaches neither, hence the order. A change made between the new slot and the snapshot is in both, so the consumer must tolerate duplicates.',
      'A subscription does not tolerate them. Set its `slot_name` to `NONE`, drop it, empty its tables, and create it again on the new slot with `create_slot = false`.',
      'The command applies to this one loss, and the new slot does not have `two_phase` set. `failover_slots.recreate_lost: true` recreates every lost declared slot, now and in the future. Their consumers then continue past the gap without an error.',
      'A loss is reported while the slot is declared or remains invalidated on the primary, and otherwise for 24 hours. Dropping a declared slot is a new loss, whose report ends once it is acknowledged and the declaration is removed. The gap stays in `slotkeeper slots --history`.',
    ],
  },
  far_behind: {
    means:
      'The copy on this standby is too far behind to catch up within seconds of a promotion. The consumer then receives many changes twice, but loses none.',
    byItself:
      'The copy advances when the standby has replayed that far, and a long transaction on the primary has ended.',
  },
  unprotected: {
    means: 'A consumer created this slot, and no standby has a copy. The next failover loses it.',
    toDo: 'See `slotkeeper explain slot_unprotected`.',
  },
  table_sync: {
    means:
      'A subscription is synchronizing a table through this slot. A failover during the copy only restarts it. After the copy, the table needs the slot to catch up, and stays stuck without it.',
    byItself:
      'The subscription drops the slot when the table has caught up. From PostgreSQL 16 on, standbys copy it if their template slot is older. No server is restarted for it.',
    toDo: "Postpone a switchover until the slot is gone. If it stays, look for errors in the subscriber's log.",
    inShort: 'let the subscription finish before a switchover',
    details: [
      'While the table is being copied, the health stays OK, and a switchover proceeds. That applies only while `pg_stat_activity` on the primary shows the worker in the transaction of the copy.',
      'From then on the slot is needed, also while the worker waits for its turn to catch up. With `track_activities = off`, every such slot is taken to be needed.',
      'A needed slot that is not ready on the next primary is a WARNING after 30 seconds. A switchover waits for it, unless you pass `--unready-slots`. These slots do not affect an election.',
      "The slot has no copy on PostgreSQL 15 and older, with `method: file_copy` or `drop_extra_slots: false`, or during a pause. Nor has it one if it is older than the template, as it can be for a cluster's first subscription: declare that subscription's slot first.",
      'Standbys drop such slots when the primary no longer has them, also those of a former primary, because they block VACUUM. A standby cluster neither follows nor reports those of the remote primary.',
    ],
  },
  excluded: {
    means:
      '`ignore_slots` or `failover_slots.synchronize_slot_names` leaves this slot out, so the next failover loses it. This raises no alert.',
    toDo: 'To protect the slot, declare it with the command in the message. A declaration overrides both settings.',
  },
  last_copy: {
    means:
      'The slot is missing or invalidated on the primary, but this standby has a copy that starts early enough. The consumer loses nothing if this standby becomes the primary.',
    byItself: 'The agent keeps the copy until the slot is recreated. It retains WAL meanwhile.',
    toDo: 'Stop the consumer, and switch over to this standby soon. Do not recreate the slot before that.',
    details: [
      'The agent no longer reads this copy. If it was damaged unnoticed, the consumer gets an error after the switchover.',
    ],
  },
  not_on_primary: {
    means: 'The slot exists on this standby, but not on the primary.',
    byItself: 'The agent drops it if slotkeeper created it, but not while the slot is reported as lost.',
  },
  consumers_own: {
    means: 'A consumer created this slot directly on the standby. It is not copied to other members for a failover.',
    toDo: hint`It retains WAL here. If it is no longer needed, ${example.dropOnStandby()}.`,
  },
  name_taken_by_consumer: {
    means:
      "A consumer created a slot on this standby with the same name as a slot on the primary. The primary's slot therefore has no copy here.",
    toDo: hint`Give one of the two consumers another slot name, and ${example.dropOnStandby()}.`,
    inShort: 'give the consumer on that standby another slot name; see `slotkeeper explain name_taken_by_consumer`',
  },
  name_taken_by_physical: {
    means:
      'A physical slot on this standby has the same name as a logical slot on the primary. The logical slot therefore has no copy here.',
    toDo: hint`If no server streams through the physical slot, ${example.dropOnStandby()}.`,
  },
  other_slot: {
    means:
      "This slot differs from the primary's in database, plugin, `two_phase` or `two_phase_at`, so the consumer cannot use it.",
    byItself: 'The agent replaces it.',
  },
  replacement_waits: {
    means: 'The copy on this standby is unusable, and cannot be replaced yet.',
    toDo: 'If this persists, look up the second part of the message, which says what the replacement waits for.',
  },
  primary_had_none: {
    means:
      'The primary had no logical slot for a while, which invalidated the slots on standbys. The slot is recreated.',
  },
  ahead: {
    means:
      'The copy on this standby is ahead of its consumer. After a promotion, the consumer would miss the changes in between.',
    byItself: 'This resolves when the consumer passes that position. After a minute, the agent replaces the copy.',
    toDo: allowRestart,
  },
  not_replayed: {
    means: "This standby has not replayed WAL up to the slot's position.",
    toDo: hint`If this persists, look for a long query that blocks replay. If replay is paused, ${example.resumeReplay()}.`,
  },
  other_timeline: {
    means: "This standby has not switched to the new primary's timeline yet.",
    toDo: 'If this persists, check the PostgreSQL log on this host, and that `primary_conninfo` names the current primary.',
  },
  older_than_source: {
    means:
      'The copy begins before the slot on the primary did. It is left from an earlier slot with the same name, or this standby has not replayed the creation of the slot yet. It could deliver older changes, or need WAL and catalog rows that are gone.',
    byItself: 'The copy is advanced as far as this standby has replayed, and replaced if that is not enough.',
    toDo: hint`If replay is paused, ${example.resumeReplay()}. ${allowRestart}`,
    details: [
      'The leader tells a recreated slot from its predecessor by its directory in `pg_replslot`. It cannot do that without access to the data directory, or while it follows another site. It then misses a slot that is recreated between two polls, unless the plugin differs or the old slot was invalidated. Before PostgreSQL 18 it then cannot read `two_phase_at` either.',
    ],
  },
  two_phase_at_differs: {
    means:
      "PostgreSQL 17 does not synchronize the position at which a slot's two-phase decoding began. After a promotion, the consumer would get only the `COMMIT PREPARED` of a transaction that was prepared before it, without the changes.",
    byItself:
      'This resolves when such transactions have ended and the consumer has advanced. If a restart is allowed, the agent replaces the copy after 10 seconds if it finds such a transaction or the consumer is idle. Otherwise it waits until the restart position has not moved for 5 minutes.',
    toDo: hint`Finish old transactions in \`pg_prepared_xacts\` on the primary and start the consumer, or ${example.allowRestart()}.`,
    details: [
      'The agent searches the WAL for such a transaction only if the slot spans at most 1 MiB.',
      'Before PostgreSQL 18, a copy that PostgreSQL does not synchronize also has this reason while the agent cannot read `pg_replslot/<slot>/state`.',
    ],
  },
  drill_failed: {
    means:
      'The last `slotkeeper drill` on this standby showed that the consumer could not continue from this copy after a promotion. Elections prefer another standby, but this one is promoted if there is no better one.',
    byItself:
      'The result applies until the copy passes a drill or is replaced. A result for damaged WAL also ends when the copy no longer needs that WAL.',
    toDo: hint`Run \`slotkeeper drill --slot <slot>\` on that host, fix the cause that it names, and run it again. To replace a damaged copy, ${example.dropOnStandby()}. PostgreSQL refuses that for the method \`native\`: ${example.pause()}, ${example.deleteSlotFiles()}, and ${example.resume()}. Beside Patroni, pause and resume with \`patronictl\`.`,
    inShort: 'run `slotkeeper drill` there, fix the cause that it names, and run it again',
    over: '`slotkeeper slots` shows the slot as ready on that standby.',
  },
  not_read: {
    means:
      "A copy is ready only if PostgreSQL has recently read its WAL on this standby. That has not happened since the copy was made or the agent started, or the last read is too old, or the agent's session keeps failing. Nothing is known against the copy, so it excludes no standby from an election, and a promotion records no gap.",
    byItself: 'The agent reads it by advancing it, which usually takes milliseconds.',
    toDo: 'If this persists, fix the error in the message, or run `slotkeeper plan` on that host to see what the advance waits for.',
  },
  decoding_fails: {
    means:
      'PostgreSQL keeps failing to read the copy on this standby, and its consumer would get the same error after a promotion. The usual cause is a damaged file in `pg_wal` or `pg_logical`.',
    byItself: 'The agent retries, and the copy is ready again after the first success.',
    toDo: "Fix the cause that the message names, and check the standby's storage. Replace a damaged file with the primary's file of the same name, or rebuild the standby. Until then, promote another standby if there is one.",
    inShort: 'fix that error there, or rebuild that standby',
  },
  past_wal_limit: {
    means:
      'The copy retains more WAL than `max_slot_wal_keep_size` allows on this standby. It still has every change, but a promotion causes a checkpoint, which invalidates it.',
    toDo: 'Raise `max_slot_wal_keep_size` on every member; a reload is enough. Then let the consumer catch up.',
    inShort: 'raise max_slot_wal_keep_size on every member, and let the consumer catch up',
  },
  former_primary: {
    means:
      'This server runs as a primary, but another one was promoted after it. Its slot lacks every change since that promotion.',
    toDo: 'Keep consumers and clients away from this server, and see `older_timeline` and `two_primaries`.',
  },
  file_unreadable: {
    means:
      'The server cannot read a WAL file that the copy needs, or cannot read and write a file or folder in `pg_logical`. Usually root has put it back. Decoding would fail there, and can crash the server.',
    byItself: 'The agent does not advance the copies that need it.',
    toDo: "Give the file to the server's user with `chown`, and let that user read and write it. The agent notices that within a minute.",
    inShort: "give that file to the server's user",
  },
  gate_blocks: {
    means:
      "The list of standbys that consumers wait for names a slot that no other server would stream through after a promotion here. A base backup copies the primary's list, with this standby's own slot in it. No change would be lost, but consumers would get none after a promotion.",
    byItself: 'slotkeeper does not change a list that it has not set. Elections prefer another standby.',
    toDo: 'Remove the name from the setting in the message, on this standby, and reload the server. Or set `failover_slots.standby_slot_names`, so that slotkeeper keeps the list on every member.',
    inShort: 'remove the name from that setting there',
    details: [
      "It is also reported for the slot of a stopped or cascaded standby, and for an archiver's slot that is not declared.",
      '`promotion_guard: require` excludes no standby for this reason, and the history records no gap.',
    ],
  },
  gate_awaits_primary: {
    means:
      "The list of standbys that consumers wait for names the present primary's slot. No change would be lost, but after a failover consumers would get none until the former primary streams again.",
    byItself: 'slotkeeper does not change a list that it has not set. Elections prefer another standby.',
    toDo: 'Set `failover_slots.standby_slot_names`, so that slotkeeper keeps the list on every member. Or remove the name from the setting in the message, on this standby, and reload the server.',
    inShort:
      'remove the name from that setting there and reload, or let slotkeeper keep the list with failover_slots.standby_slot_names',
    details: [
      'It delays no switchover, because the former primary then follows the new one.',
      '`promotion_guard: require` excludes no standby for this reason, and the history records no gap.',
    ],
  },
  not_here: {
    means: 'The slot is not on this standby yet. The rest of the message says what it waits for.',
    toDo: 'If this persists, run `slotkeeper plan` on that host to see what the agent is doing about it.',
  },
  restart_not_allowed: {
    means: 'Copying the slot requires a restart of this standby, which the configuration forbids.',
    toDo: hint`${example.allowRestart()}. The standbys restart one at a time.`,
  },
  commits_would_wait: {
    means: 'Copying the slot requires a restart of this standby, during which commits may wait.',
    byItself: 'It ends when another standby can confirm commits, and the leader reports that.',
    toDo: 'If it lasts, see the problem `restart_stops_commits`.',
  },
  copy_failed: {
    means: 'The slot could not be copied to this standby. The message says why.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: 'Fix the cause that the message names.',
  },
  plugin_not_listed: {
    means: 'This server refuses to load the output plugin, so the consumer could not read from it.',
    toDo: 'Add the plugin to `output_plugin_libraries` on every member, and keep the other entries. The problem `output_plugin_refused` has the command.',
    inShort: 'add its output plugin to `output_plugin_libraries` there',
  },
  plugin_not_installed: {
    means: 'The output plugin is not installed on this host, so the consumer could not read from this server.',
    toDo: "Install the plugin's package for this PostgreSQL version.",
    inShort: 'install its output plugin there',
  },
  template_missing: {
    means:
      'The agent first creates the template: a spare slot that stays just behind the primary, so that new slots can be copied from it without a restart.',
  },
  template_damaged: {
    means: 'The template slot, from which the slots on this standby are copied, is being recreated.',
  },
  template_being_created: {
    means: 'The template slot is created once the transactions running on the primary have ended.',
    toDo: 'If this persists, end the oldest transaction on the primary. The problem `slot_waits_for_transaction` names it.',
  },
  older_than_template: {
    means: 'The slot is older than the template slot on this standby, so it cannot be created from the template yet.',
    byItself: 'It is copied as soon as its consumer confirms a newer position.',
    toDo: startConsumer,
  },
  older_than_template_waits: {
    means: 'The slot is older than the template slot on this standby, so it cannot be created from the template yet.',
    byItself: 'It is copied as soon as its consumer confirms a newer position.',
    toDo: hint`${startConsumer} Or ${example.allowRestart()}.`,
  },
};

/** What a standby lacks to serve logical slots. */
export const standbyReasonEntries: Readonly<Record<keyof typeof standbyReasons, Entry>> = {
  tagged: {
    means: 'This member is tagged `nofailover` or `nostream`, so it keeps no logical slots.',
    toDo: "To make it a failover candidate, remove the tag from the agent's file.",
    inShort: 'remove the tag',
  },
  standby_cluster: {
    means: 'This is a standby cluster. Its logical slots are created when it is promoted.',
  },
  upstream_tagged: {
    means: 'The server that this standby streams from is tagged `nostream`.',
    toDo: 'Remove that tag, or make the standby stream from another member.',
  },
  agent_started: { means: 'The agent has just started, and has not verified the slot yet.' },
  snapshot_missing: {
    means: 'After a promotion, decoding could start too late, and the consumer would miss changes.',
    byItself: advancedAgain,
    toDo: allowRestart,
  },
  mappings_unchecked: {
    means:
      'The agent reads the WAL that the slot retains, and rebuilds any file that is missing in `pg_logical/mappings`.',
    byItself: 'It ends when that WAL has been read. Each slot is checked once.',
  },
  mappings_missing: {
    means:
      'After `VACUUM FULL` or `CLUSTER` of a catalog, decoding needs these files. Without them it can fail or omit columns.',
    byItself: 'The agent retries.',
    toDo: hint`Run the agent as the server's user or as root. If WAL is missing or invalid, ${example.dropOnStandby()}, so that the slot is copied again.`,
  },
  type_not_loadable: {
    means:
      'A table has a column whose type needs a library, such as PostGIS, that this standby cannot load. After a promotion the consumer would fail at its first such value. With `pgoutput`, only published columns count.',
    byItself: 'The agent tries again every 15 s. The copy is still advanced, and loses nothing.',
    toDo: "Install the extension's package on this host, in the version that the primary has.",
    inShort: "install the extension's package there",
  },
  no_catalog_xmin: { means: 'The slot has just been created on this standby, and protects no catalog rows yet.' },
  protection_not_confirmed: {
    means:
      'The slot has just been copied, or this is a cascading standby. The primary has not yet confirmed that it retains the catalog rows for this standby and any upstream.',
    toDo: 'If this persists, check that `hot_standby_feedback` is on and `primary_slot_name` is set on every standby in the chain.',
  },
  catalog_rows_older: {
    means:
      'The slot needs catalog rows older than those that the primary is known to retain. They may have been removed.',
    byItself: advancedAgain,
    toDo: allowRestart,
  },
  primary_status_unknown: {
    means: 'The primary has not published its slots.',
    toDo: 'If this persists, check with `slotkeeper list` that there is a leader and that its agent is running.',
  },
  feedback_off: {
    means:
      '`hot_standby_feedback` is off on this standby. VACUUM on the primary may remove catalog rows that the slot needs.',
    byItself: 'The agent enables it. If that fails, it reports a problem.',
  },
  no_physical_slot: {
    means:
      'The standby in the message streams without a physical slot. VACUUM on the primary may remove catalog rows that the slot needs.',
    toDo: 'See `slotkeeper explain primary_slot_name`.',
  },
  upstream_unknown: {
    means: 'It is unknown which member that standby streams from.',
    toDo: "In its `primary_conninfo`, use a member's address exactly as `slotkeeper list` shows it.",
  },
  no_feedback_received: {
    means:
      'The primary has not yet received feedback on which catalog rows this standby needs. That takes at most ten seconds.',
    toDo: 'If this persists, check that the slot in the message exists, and that the standby streams through it.',
  },
  link_invalidated: {
    means:
      'A physical slot between this standby and the primary is invalidated, so VACUUM may remove catalog rows that the copies need.',
    byItself:
      'Member slots and declared physical slots are replaced, unless the cluster is paused or `ignore_slots` covers them.',
    toDo: hint`Recreate any other slot yourself. Except beside Patroni, you can instead ${example.declarePhysicalSlots()}.`,
    details: [
      '`max_slot_wal_keep_size` and `idle_replication_slot_timeout` also invalidate physical slots. The logical slots on every standby below such a slot are not ready.',
      "Slots are replaced on the primary and on standbys; that of an absent member, when it returns. Members' slots are replaced only with `ha: manage`, or if they are declared.",
      'A standby that streams through the slot is disconnected, and reconnects within `wal_retrieve_retry_interval`. Drops on the primary appear in `slotkeeper history`. If WAL was removed, see `wal_removed`.',
    ],
  },
  link_protects_less: {
    means:
      'The copy needs older catalog rows than a physical slot between this standby and the primary retains, so VACUUM may have removed them.',
    byItself:
      'The agent advances the copy again. If that is not enough and the consumer is idle, it replaces the copy, or turns `hot_standby_feedback` off and on again.',
    toDo: allowRestart,
    details: [
      'The feedback is turned off after 10 seconds, at most every ten minutes, and only where restarts are allowed. Queries on the standby are briefly unprotected from VACUUM.',
    ],
  },
  circular_replication: {
    means: 'These standbys stream from each other, and none from the primary.',
    toDo: 'Correct `primary_conninfo` on one of them, or the tag `replicatefrom`.',
  },
  not_synchronised: {
    means: "PostgreSQL's native synchronization has not created the slot on this standby yet.",
    toDo: 'If this persists for minutes, check the PostgreSQL log on this standby.',
  },
  synchronisation_stopped: {
    means:
      "PostgreSQL's native synchronization is not working on this standby. A setting is missing, or a slot that it did not create blocks it.",
    byItself: 'The agent fixes both causes. If that fails, it reports a problem.',
  },
  not_persistent: {
    means: 'PostgreSQL has synchronized the slot, but the copy is still temporary and would not survive a promotion.',
    byItself: copiedIfIdle,
    toDo: allowRestart,
  },
  temporary_until_consumer: {
    means:
      'PostgreSQL has synchronized the slot, but the copy is still temporary. The consumer needs WAL or catalog rows that this standby lacks.',
    byItself: copiedIfIdle,
    toDo: allowRestart,
    inShort: 'let its consumer read a new change',
  },
  not_compared: { means: "The agent compares the slot with the primary's once both have been read again." },
  published_behind: {
    means: 'The last published position of the consumer is slightly out of date. The next update resolves this.',
  },
  synchronised_ahead: {
    means:
      "The copy on this standby is ahead of its consumer. It blocks PostgreSQL's native synchronization until the consumer passes that position.",
    byItself: 'After a minute with an idle consumer, the agent replaces it by a file copy.',
    toDo: allowRestart,
  },
};
