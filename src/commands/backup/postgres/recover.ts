import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { settingOf } from '../../../manage/postgres/conf/setting-at-start.ts';
import type { Postmaster } from '../../../manage/postgres/server/postmaster.ts';
import { privately } from '../../../manage/postgres/server/private-server.ts';
import { stopFast } from '../../../manage/postgres/server/stop-server.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { runProgram } from '../../../postgres/control/program.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { renameDurably, replaceFile } from '../../../postgres/files/durable-file.ts';
import {
  hasBeenStandby,
  recoverySignalText,
  removeRecoverySignals,
  signalRecovery,
} from '../../../postgres/files/recovery-signal.ts';
import { withNames } from '../../../postgres/wal/archive-timeline.ts';
import { keepingWal } from './kept-wal.ts';

/**
 * With these settings only slotkeeper works in the server: no vacuum, no job of an extension, and no subscription,
 * which would take changes from the original's publisher. Nothing is archived before the operator starts the server,
 * and no slot is lost because it is behind or idle.
 */
export async function undisturbed(
  work: ManagedContext,
  major: number,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  // Newer minor releases have this setting, and older ones do not start with it.
  const plugins = await settingOf(work, 'output_plugin_libraries', signal).catch(() => null);
  signal.throwIfAborted();
  return {
    data_directory: work.place.directory.root,
    external_pid_file: '',
    logging_collector: 'off',
    log_destination: 'stderr',
    lc_messages: 'C',
    ssl: 'off',
    // Decoding does not get past a WAL record that says a lower level.
    wal_level: 'logical',
    autovacuum: 'off',
    max_worker_processes: '0',
    default_transaction_read_only: 'on',
    archive_mode: (await settingOf(work, 'archive_mode', signal)) === 'off' ? 'off' : 'on',
    archive_command: '',
    archive_cleanup_command: '',
    restart_after_crash: 'on',
    max_slot_wal_keep_size: '-1',
    ...(plugins === null ? {} : { output_plugin_libraries: 'pgoutput, test_decoding' }),
    ...(major >= 15 ? { archive_library: '' } : {}),
    ...(major >= 17 ? { event_triggers: 'off', synchronized_standby_slots: '' } : {}),
    ...(major >= 18 ? { idle_replication_slot_timeout: '0' } : {}),
  };
}

const ownSignal =
  '# slotkeeper restore-slots has put this file here. Without it the server recovers by the WAL in pg_wal alone.\n';

/**
 * Whether the operator asks for a recovery from the archive. Without `recovery.signal`, PostgreSQL ignores `restore_command` and the
 * recovery target: they may be left from an earlier restore of the original.
 */
export async function isArchiveWanted(directory: DataDirectory): Promise<boolean> {
  const text = await recoverySignalText(directory);
  return text !== null && text !== ownSignal;
}

/** `recovery.signal` requires a command. WAL that no archive has must stay in `pg_wal`. */
const withoutArchive = { restore_command: 'false', wal_keep_size: '1TB' };

/** Makes a recovery with `recovery.signal` end where one without it would. The file is needed for a new timeline. */
const toEndOfOwnWal = {
  ...withoutArchive,
  recovery_target: '',
  recovery_target_lsn: '',
  recovery_target_name: '',
  recovery_target_time: '',
  recovery_target_xid: '',
  recovery_target_timeline: 'current',
};

/**
 * Lets a restored server recover to its configured target, and stops it as soon as it is a primary. Nobody has
 * connected by then, so no row that the slots need has been removed. The history of the new timeline tells where the
 * recovery ended.
 */
export async function recover(
  work: ManagedContext,
  restoreCommand: string,
  quiet: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place } = work;
  const { directory } = place;
  const isWanted = await isArchiveWanted(directory);
  const more = {
    ...quiet,
    hot_standby: 'off',
    recovery_target_action: 'promote',
    recovery_min_apply_delay: '0',
    // `endRecovery` runs it later: it may delete WAL that a backup tool has put beside the data, and that slots still need.
    recovery_end_command: '',
    wal_recycle: 'off',
    ...(restoreCommand === '' ? withoutArchive : { wal_keep_size: '1GB' }),
    ...(isWanted ? {} : toEndOfOwnWal),
  };
  const untilReady = async (postmaster: Postmaster): Promise<void> => {
    while (!(await isReady(directory))) {
      const ended = postmaster.ended();
      if (ended !== null) throw new Error(`recovery failed: the server ${ended}: ${await postmaster.said()}`);
      await pause(settings.clock, 20);
      // Without this file, only the last checkpoint is missing. If it is interrupted, the next recovery ignores the target.
      if ((await recoverySignalText(directory)) !== null) signal.throwIfAborted();
    }
  };
  const labels = isWanted ? [] : await labelsIn(directory);
  await signalRecovery(directory, isWanted ? '' : ownSignal);
  try {
    const use = async (_: unknown, postmaster: Postmaster): Promise<void> => {
      await untilReady(postmaster);
      await stopFast(directory, null, settings.clock, signal);
    };
    await keepingWal(directory, () => privately(work, more, use, signal));
  } finally {
    await forgetOptions(directory);
    // PostgreSQL removes the signal file when a recovery has ended.
    const isOver = (await recoverySignalText(directory)) === null;
    if (!isOver) await bringBack(directory, labels);
    // With our signal file, the operator's own start would fail, or recover to the end of the archive.
    if (!isWanted) await removeRecoverySignals(directory);
    // Also when this was aborted just then.
    if (isOver && !(await hasBeenStandby(directory.root))) await markRecovered(directory);
  }
}

async function labelsIn({ root }: DataDirectory): Promise<readonly string[]> {
  const names = await readdir(root);
  return ['tablespace_map', 'backup_label'].filter((name) => names.includes(name));
}

/**
 * PostgreSQL renames these files as soon as it has read them. Without them and without `recovery.signal`, it does not finish the
 * recovery: "WAL ends before end of online backup". With them the operator can also start the server himself.
 */
async function bringBack(directory: DataDirectory, labels: readonly string[]): Promise<void> {
  const there = await labelsIn(directory);
  for (const name of labels.filter((label) => !there.includes(label))) {
    const path = join(directory.root, name);
    await renameDurably(`${path}.old`, path);
  }
}

/** Otherwise `pg_ctl restart` would start the server with the options of its last start, which were ours. */
export async function forgetOptions({ root }: DataDirectory): Promise<void> {
  await rm(join(root, 'postmaster.opts'), { force: true });
}

/** Runs the command that PostgreSQL would have run at the end of the recovery. Like PostgreSQL, it ignores a failure. */
export async function endRecovery(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const { settings, place, user } = work;
  const command = await settingOf(work, 'recovery_end_command', signal);
  if (command === '') return;
  const args = ['-c', 'cd "$1" && eval "$2"', 'sh', place.directory.root, withNames(command, '', '')];
  await runProgram({ file: '/bin/sh', args, user }, settings.clock, signal).catch(() => signal.throwIfAborted());
}

/** Whether the server is ready, by the last line of its lock file, which `pg_ctl` also reads. */
async function isReady({ root }: DataDirectory): Promise<boolean> {
  const text = await readFile(join(root, 'postmaster.pid'), 'utf8').catch(() => '');
  return text.split('\n')[7]?.trim() === 'ready';
}

const markName = storedFiles.recovered.name;

/** From here on the data is a primary's, still without slots: a new attempt can continue from here. */
export async function markRecovered(directory: DataDirectory): Promise<void> {
  await replaceFile(join(directory.root, markName), await controlHash(directory), await ownershipOf(directory));
}

/** False if a server has run on the data since. */
export async function isMarkedRecovered(directory: DataDirectory): Promise<boolean> {
  const mark = await markOn(directory);
  return mark !== null && mark === (await controlHash(directory));
}

/**
 * After the last step. The mark names the backup, because later backups of this server contain it. A copy without a
 * label gets no mark.
 */
export async function markRestored(directory: DataDirectory): Promise<void> {
  const label = await hashOf(directory, 'backup_label.old').catch(() => null);
  if (label === null) await rm(join(directory.root, markName), { force: true });
  else await replaceFile(join(directory.root, markName), label, await ownershipOf(directory));
}

/** Whether the slots have been restored, also if a server has run on the data since. */
export async function isMarkedRestored(directory: DataDirectory): Promise<boolean> {
  const mark = await markOn(directory);
  return mark !== null && mark === (await hashOf(directory, 'backup_label.old').catch(() => null));
}

function markOn({ root }: DataDirectory): Promise<string | null> {
  return readFile(join(root, markName), 'utf8').catch(() => null);
}

/** Each start and stop of a server changes `pg_control`. */
function controlHash(directory: DataDirectory): Promise<string> {
  return hashOf(directory, join('global', 'pg_control'));
}

async function hashOf({ root }: DataDirectory, name: string): Promise<string> {
  return createHash('sha256')
    .update(await readFile(join(root, name)))
    .digest('hex');
}
