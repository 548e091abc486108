import * as z from 'zod';
import { majorOf } from '../../domain/version.ts';
import { type Statement, oneRow } from '../connection/statement.ts';
import { checkFilesPrivilege } from './running-settings.ts';
import { lsnText, slotColumns, slotRows } from './slot-columns.ts';

const lookRow = z.object({
  systemIdentifier: z.string().regex(/^\d+$/),
  versionNum: z.number(),
  inRecovery: z.boolean(),
  startedAtMs: z.number(),
  configReadAtMs: z.number().optional(),
  walFile: z.string().nullable(),
  currentLsn: lsnText.nullable(),
  flushedLsn: lsnText.nullish(),
  receivedLsn: lsnText.nullable(),
  replayedLsn: lsnText.nullable(),
  redoLsn: lsnText.nullish(),
  replayPaused: z.boolean(),
  replayedAtMs: z.number().nullable(),
  walSegmentBytes: z.number().int().positive(),
  receiver: z
    .object({
      status: z.string(),
      senderHost: z.string().nullable(),
      senderPort: z.number().nullable(),
      slotName: z.string().nullable(),
      receivedTimeline: z.number().nullable(),
      sinceWallMs: z.number().nullable(),
    })
    .nullable(),
  settings: z.object({
    walLevel: z.string(),
    effectiveWalLevel: z.string().nullable(),
    maxReplicationSlots: z.number(),
    maxWalSenders: z.number(),
    hotStandbyFeedback: z.boolean(),
    primarySlotName: z.string().nullable(),
    closedToWriters: z.boolean(),
    walReserve: z.string().nullish(),
    delaysReplay: z.boolean().nullish(),
    allowAlterSystem: z.boolean().nullish(),
    isArchiving: z.boolean().optional(),
    restoreCommand: z.boolean(),
    primaryConninfo: z.string().nullable(),
    syncReplicationSlots: z.boolean().nullable(),
    synchronizedStandbySlots: z.string().nullable(),
    failoverSlotsExtension: z.object({ standbySlotNames: z.string(), standbySlotsMinConfirmed: z.number() }).nullable(),
    outputPlugins: z.string().nullable(),
    maxSlotWalKeepBytes: z
      .string()
      .regex(/^-?\d+$/)
      .nullable(),
    walKeepBytes: z.number().nullish(),
    synchronousStandbyNames: z.string(),
    synchronousCommit: z.string().nullable(),
    fsync: z.boolean(),
    fullPageWrites: z.boolean(),
    logsHints: z.boolean(),
    idleSlotTimeoutSeconds: z.number().nullish(),
  }),
  privileges: z.object({
    superuser: z.boolean(),
    replication: z.boolean(),
    readBinaryFile: z.boolean(),
    monitor: z.boolean(),
    logStandbySnapshot: z.boolean(),
    checkFiles: z.boolean(),
    switchWal: z.boolean(),
    role: z.string(),
  }),
  slots: slotRows,
  replication: z.array(
    z.object({
      applicationName: z.string().nullable(),
      clientAddress: z.string().nullable(),
      state: z.string().nullable(),
      syncState: z.string().nullable(),
      sentLsn: lsnText.nullable(),
      startLsn: lsnText.nullish(),
      isCopying: z.boolean().nullish(),
      replayLsn: lsnText.nullable(),
      reply: z.object({ flushLsn: lsnText, unconfirmedBytes: z.number(), atMs: z.number().nullable() }).nullish(),
      slotName: z.string().nullable(),
      sinceWallMs: z.number().nullable(),
    }),
  ),
  connectionShare: z.number().nullish(),
  /** Those with a `CONNECTION LIMIT`. */
  limitedDatabases: z.array(z.string()).nullish(),
  waitingCommits: z.array(z.string()).nullish(),
  checkpointerListens: z.boolean(),
  replaysOwnWal: z.boolean().optional(),
  oldestTransaction: z
    .object({
      pid: z.number().nullable(),
      xid: z.string(),
      gid: z.string().nullable(),
      database: z.string().nullable(),
      ageMs: z.number(),
    })
    .nullable(),
  databases: z.array(z.string()),
});

const answer = oneRow(z.object({ look: z.string() }));
const readLook = oneRow(lookRow);

export type LookRow = z.infer<typeof lookRow>;
export type SlotRow = LookRow['slots'][number];

/**
 * Everything that one look needs, in one statement and one row of JSON. Needs no privilege beyond connecting; what a
 * plain role may not see (the receiver, `primary_conninfo`, other users' replication) is null.
 */
export function look(versionNum: number): Statement<LookRow> {
  // An idle server always gives the same text, which need not be parsed again.
  let last: { readonly text: string; readonly row: LookRow } | null = null;
  return {
    verb: 'poll the server',
    text: lookText(majorOf(versionNum)),
    values: [],
    prepareAs: 'slotkeeper_look',
    read: (rows) => {
      const { look: text } = answer(rows);
      if (last?.text !== text) last = { text, row: readLook([JSON.parse(text)]) };
      return last.row;
    },
  };
}

const snapshotPrivilege = `pg_catalog.has_function_privilege('pg_catalog.pg_log_standby_snapshot()', 'EXECUTE')`;

/** `expression` from the major version `first` on; `instead` on older ones. */
function since(first: number, major: number, expression: string, instead: string): string {
  return major >= first ? expression : instead;
}

/**
 * The settings that decide whether an acknowledged commit is durable. `synchronous_commit` can be set for a single
 * role. Where it comes from matters only if it is not `on` or `remote_apply`. This saves reading `pg_settings`, which
 * lists every setting.
 */
const settingsOfCommits = `
    'synchronousStandbyNames', pg_catalog.current_setting('synchronous_standby_names'),
    'synchronousCommit', CASE
      WHEN pg_catalog.current_setting('synchronous_commit') IN ('on', 'remote_apply')
        THEN pg_catalog.current_setting('synchronous_commit')
      ELSE (SELECT s.setting FROM pg_catalog.pg_settings s WHERE s.name = 'synchronous_commit'
        AND s.source IN ('default', 'environment variable', 'configuration file', 'command line', 'global')) END,
    'fsync', pg_catalog.current_setting('fsync')::boolean,
    'fullPageWrites', pg_catalog.current_setting('full_page_writes')::boolean,
    'logsHints', pg_catalog.current_setting('wal_log_hints')::boolean
      OR pg_catalog.current_setting('data_checksums') = 'on'`;

/**
 * Settings that not every server has. Those of pg_failover_slots can be in a configuration file without the extension.
 * `pg_settings` omits such placeholders, so it shows whether the extension is loaded. That view lists every setting, so
 * it is read only when the placeholders exist.
 */
function newerSettings(major: number): string {
  return `
    'syncReplicationSlots', ${since(17, major, `pg_catalog.current_setting('sync_replication_slots')::boolean`, 'NULL')},
    'synchronizedStandbySlots', ${since(17, major, `pg_catalog.current_setting('synchronized_standby_slots')`, 'NULL')},
    'failoverSlotsExtension', CASE
      WHEN pg_catalog.current_setting('pg_failover_slots.standby_slot_names', true) IS NOT NULL THEN (
        SELECT pg_catalog.json_build_object(
          'standbySlotNames', names.setting,
          'standbySlotsMinConfirmed', confirmed.setting::int)
        FROM pg_catalog.pg_settings names, pg_catalog.pg_settings confirmed
        WHERE names.name = 'pg_failover_slots.standby_slot_names'
          AND confirmed.name = 'pg_failover_slots.standby_slots_min_confirmed') END,
    'outputPlugins', CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE')
      THEN pg_catalog.current_setting('output_plugin_libraries', true) END,
    'idleSlotTimeoutSeconds', ${since(18, major, `extract(epoch FROM pg_catalog.current_setting('idle_replication_slot_timeout')::interval)::int`, 'NULL')},
    'walKeepBytes', pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_keep_size', true)),
    'maxSlotWalKeepBytes',
      pg_catalog.pg_size_bytes(pg_catalog.current_setting('max_slot_wal_keep_size', true))::text`;
}

/**
 * When the stream began; 0 = the primary may still refuse it. A walreceiver says `streaming` before the primary has
 * accepted it; a refusal comes at once. Both message times are equal until the first message arrives, which can take
 * half a minute when the primary is idle. So after one second the stream counts as accepted.
 */
const receivesSince = `CASE WHEN r.last_msg_send_time = r.last_msg_receipt_time
        AND a.backend_start > pg_catalog.clock_timestamp() - interval '1 second' THEN 0
        ELSE pg_catalog.floor(extract(epoch FROM a.backend_start) * 1000) END`;

/**
 * Whether the checkpointer would notice a new configuration now. It does so when idle, and during the pauses of a slow
 * checkpoint; PostgreSQL has a name for these since 14.
 */
function checkpointerListens(major: number): string {
  const idle = `a.wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay')`;
  return since(14, major, `coalesce(${idle}, false)`, `a.wait_event_type IS DISTINCT FROM 'IO'`);
}

/** Recovery asks for a stream, or waits for more WAL, only at the end of the WAL in `pg_wal`. */
const replaysOwnWal = `in_recovery AND pg_catalog.pg_last_wal_receive_lsn() IS NULL AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_stat_activity a WHERE a.backend_type = 'startup'
      AND a.wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream', 'RecoveryWalAll'))`;

/** A standby's last reply. A primary sends only WAL that it has flushed, so its own slow disk is not counted against the standby. */
function standbyReply(major: number): string {
  return `CASE WHEN c.flush_lsn IS NOT NULL AND s.slot_type IS DISTINCT FROM 'logical' THEN pg_catalog.json_build_object(
        'flushLsn', c.flush_lsn,
        'unconfirmedBytes', greatest(0,
          CASE WHEN in_recovery THEN c.sent_lsn ELSE pg_catalog.pg_current_wal_flush_lsn() END - c.flush_lsn),
        'atMs', ${since(12, major, 'pg_catalog.floor(extract(epoch FROM c.reply_time) * 1000)', 'NULL')}) END`;
}

/**
 * How many connections the agent may keep on a standby: a quarter, while other clients use at most half. A role with a limit of
 * its own gets no share.
 */
const connectionShare = `CASE WHEN in_recovery THEN (
    SELECT CASE WHEN (SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_get_activity(NULL) a WHERE a.datid IS NOT NULL
      AND a.application_name IS DISTINCT FROM pg_catalog.current_setting('application_name')) <= m.most / 2 THEN m.most / 4 END
    FROM pg_catalog.pg_roles r, (SELECT pg_catalog.current_setting('max_connections')::int AS most) m
    WHERE r.rolname = session_user AND r.rolconnlimit < 0) END`;

/** Only a walsender's command shows the position that its consumer asked for. */
const startPattern = '[[:space:]]LOGICAL[[:space:]]+([0-9A-Fa-f]+/[0-9A-Fa-f]+)';

function lookText(major: number): string {
  // The role is asked once, so that a promotion during the statement cannot mix the values of both roles. The function
  // is volatile, so PostgreSQL does not repeat the call in each place of use.
  //
  // The end of the WAL must be read before the slots. Then a slot that is missing here was made after `currentLsn`,
  // which templates rely on. PostgreSQL may evaluate the parts of a row in any order. So the list of slots has a
  // condition that is always true, but needs the row of `server` first.
  return `
WITH server AS ${since(12, major, 'MATERIALIZED ', '')}(
  SELECT in_recovery, CASE WHEN NOT in_recovery THEN pg_catalog.pg_current_wal_lsn() END AS current_lsn,
    ${replaysOwnWal} AS replays_own_wal
  FROM (SELECT pg_catalog.pg_is_in_recovery() AS in_recovery) role)
SELECT (pg_catalog.json_build_object(
  'systemIdentifier', (SELECT system_identifier::text FROM pg_catalog.pg_control_system()),
  'versionNum', pg_catalog.current_setting('server_version_num')::int,
  'inRecovery', in_recovery,
  'configReadAtMs', pg_catalog.floor(extract(epoch FROM pg_catalog.pg_conf_load_time()) * 1000),
  'startedAtMs', pg_catalog.floor(extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000),
  'walFile', CASE WHEN NOT in_recovery THEN pg_catalog.pg_walfile_name(current_lsn) END,
  'currentLsn', current_lsn,
  'flushedLsn', CASE WHEN NOT in_recovery THEN least(current_lsn, pg_catalog.pg_current_wal_flush_lsn()) END,
  'receivedLsn', CASE WHEN in_recovery
    THEN greatest(pg_catalog.pg_last_wal_receive_lsn(), pg_catalog.pg_last_wal_replay_lsn()) END,
  'replayedLsn', CASE WHEN in_recovery THEN pg_catalog.pg_last_wal_replay_lsn() END,
  'redoLsn', CASE WHEN in_recovery THEN (SELECT redo_lsn FROM pg_catalog.pg_control_checkpoint()) END,
  'replaysOwnWal', replays_own_wal,
  'replayPaused', CASE WHEN in_recovery THEN pg_catalog.pg_is_wal_replay_paused() ELSE false END,
  'replayedAtMs', CASE WHEN in_recovery
    THEN pg_catalog.floor(extract(epoch FROM pg_catalog.pg_last_xact_replay_timestamp()) * 1000) END,
  'walSegmentBytes', pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size')),
  'receiver', (
    SELECT pg_catalog.json_build_object(
      'status', r.status,
      'senderHost', r.sender_host,
      'senderPort', r.sender_port,
      'slotName', r.slot_name,
      'receivedTimeline', r.received_tli,
      'sinceWallMs', ${receivesSince})
    FROM pg_catalog.pg_stat_wal_receiver r
    LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = r.pid
    WHERE r.status IS NOT NULL
    LIMIT 1),
  'settings', pg_catalog.json_build_object(
    'walLevel', pg_catalog.current_setting('wal_level'),
    'effectiveWalLevel', pg_catalog.current_setting('effective_wal_level', true),
    'maxReplicationSlots', pg_catalog.current_setting('max_replication_slots')::int,
    'maxWalSenders', pg_catalog.current_setting('max_wal_senders')::int,
    'hotStandbyFeedback', pg_catalog.current_setting('hot_standby_feedback')::boolean,
    'primarySlotName', pg_catalog.current_setting('primary_slot_name', true),
    'closedToWriters', coalesce(pg_catalog.current_setting('slotkeeper.closed', true), '') = 'on',
    'walReserve', pg_catalog.current_setting('slotkeeper.wal_reserve', true),
    'delaysReplay', pg_catalog.current_setting('recovery_min_apply_delay', true) <> '0',
    'allowAlterSystem', pg_catalog.current_setting('allow_alter_system', true)::boolean,
    'isArchiving', pg_catalog.current_setting('archive_mode') <> 'off',
    'restoreCommand', coalesce(pg_catalog.current_setting('restore_command', true), '') <> '',
    'primaryConninfo', CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE')
      THEN pg_catalog.current_setting('primary_conninfo', true) END,${newerSettings(major)},${settingsOfCommits}),
  'privileges', (
    SELECT pg_catalog.json_build_object(
      'role', pg_catalog.quote_ident(a.rolname),
      'superuser', a.rolsuper,
      'replication', a.rolreplication OR a.rolsuper,
      'readBinaryFile', pg_catalog.has_function_privilege('pg_catalog.pg_read_binary_file(text)', 'EXECUTE'),
      'monitor', pg_catalog.pg_has_role('pg_monitor', 'USAGE'),
      'logStandbySnapshot', ${since(16, major, snapshotPrivilege, 'false')},
      'checkFiles', ${checkFilesPrivilege},
      'switchWal', pg_catalog.has_function_privilege('pg_catalog.pg_switch_wal()', 'EXECUTE')
        AND pg_catalog.has_function_privilege('pg_catalog.pg_create_restore_point(text)', 'EXECUTE'))
    FROM pg_catalog.pg_roles a
    WHERE a.rolname = current_user),
  'slots', ${slotColumns(major, `in_recovery OR current_lsn > '0/0'`)},
  'replication', coalesce((
    SELECT pg_catalog.json_agg(pg_catalog.json_build_object(
      'applicationName', c.application_name,
      'clientAddress', pg_catalog.host(c.client_addr),
      'state', c.state,
      'syncState', c.sync_state,
      'sentLsn', c.sent_lsn,
      'startLsn', CASE WHEN s.slot_type = 'logical' THEN (
        SELECT pg_catalog.upper(pg_catalog.substring(a.query, '${startPattern}'))
        FROM pg_catalog.pg_stat_get_activity(c.pid) a) END,
      'isCopying', CASE WHEN s.slot_name IS NULL THEN (
        SELECT a.state = 'idle in transaction' OR (a.state = 'active' AND a.query LIKE 'COPY %')
        FROM pg_catalog.pg_stat_get_activity(c.pid) a) END,
      'replayLsn', c.replay_lsn,
      'reply', ${standbyReply(major)},
      'slotName', s.slot_name,
      'sinceWallMs', pg_catalog.floor(extract(epoch FROM c.backend_start) * 1000)))
    FROM pg_catalog.pg_stat_replication c
    LEFT JOIN pg_catalog.pg_replication_slots s ON s.active_pid = c.pid), '[]'),
  'connectionShare', ${connectionShare},
  'limitedDatabases', (SELECT pg_catalog.json_agg(d.datname) FROM pg_catalog.pg_database d WHERE d.datconnlimit >= 0),
  'waitingCommits', CASE WHEN NOT in_recovery AND pg_catalog.current_setting('synchronous_standby_names') <> '' THEN (
    SELECT pg_catalog.json_agg(pg_catalog.concat_ws(' ', a.pid, a.backend_xid, a.query_start) ORDER BY a.pid)
    FROM pg_catalog.pg_stat_get_activity(NULL) a
    WHERE a.wait_event = 'SyncRep' AND a.query_start < pg_catalog.clock_timestamp() - interval '2 seconds') END,
  'checkpointerListens', coalesce((
    SELECT ${checkpointerListens(major)} FROM pg_catalog.pg_stat_activity a WHERE a.backend_type = 'checkpointer'), true),
  'oldestTransaction', CASE WHEN NOT in_recovery THEN (
    SELECT pg_catalog.json_build_object('pid', o.pid, 'xid', o.xid::text, 'gid', o.gid, 'database', o.database,
      'ageMs', pg_catalog.floor(extract(epoch FROM pg_catalog.clock_timestamp() - o.began) * 1000))
    FROM (
      SELECT a.pid, a.backend_xid AS xid, NULL AS gid, a.datname AS database, a.xact_start AS began
      FROM pg_catalog.pg_stat_activity a WHERE a.backend_xid IS NOT NULL
      UNION ALL SELECT NULL, p.transaction, p.gid, p.database, p.prepared FROM pg_catalog.pg_prepared_xacts p) o
    WHERE o.began < pg_catalog.clock_timestamp() - interval '5 seconds'
    ORDER BY pg_catalog.age(o.xid) DESC
    LIMIT 1) END,
  'databases', coalesce((
    SELECT pg_catalog.json_agg(d.datname ORDER BY d.datname) FROM pg_catalog.pg_database d WHERE d.datallowconn), '[]')
))::text AS look
FROM server`;
}
