import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { RewindOptions } from '../../../domain/disk.ts';
import type { WalLine } from '../../../domain/lead.ts';
import type { DataSource } from '../../../domain/source.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { parseUrl } from '../../../domain/url.ts';
import { settingLine } from '../../../postgres/conf/conf-text.ts';
import { triggerOptions, triggerWayOf } from '../../../postgres/connection/event-triggers.ts';
import { sendTimeout } from '../../../postgres/connection/liveness.ts';
import { serverError } from '../../../postgres/connection/trouble.ts';
import { ProgramError } from '../../../postgres/control/command.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inEnglish, programFile, runProgram } from '../../../postgres/control/program.ts';
import { ownershipOf, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import { isTablespace } from '../../../postgres/files/links.ts';
import {
  isMarkedPrimary,
  markPrimary,
  removeRecoverySignals,
  signalStandby,
} from '../../../postgres/files/recovery-signal.ts';
import { ServerError } from '../../../postgres/port.ts';
import { historyOf } from '../../../postgres/wal/timeline-history.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { savedStartEnvironment } from '../conf/kept-environment.ts';
import { keyPasswordEnvironment } from '../conf/key-password.ts';
import { majorOf } from '../conf/own-server.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { configOptions } from '../conf/server-conf.ts';
import { conninfoOf } from '../conf/upstream-conf.ts';
import { runWithProgress } from '../data/copy-progress.ts';
import { controlData, timelineOf } from '../data/inspect.ts';
import { detachLinks, forgetLayout, keepLayout, restoreLayout } from '../data/kept-layout.ts';
import { rescueWal } from '../data/pending-wal.ts';
import { dropLostAndFound } from '../data/staging.ts';
import { syncData } from '../data/sync-data.ts';
import { asUnfinished, endLeftProgram, NothingChanged } from '../data/unfinished.ts';
import { checkedSource } from '../remote/checked-source.ts';
import { clearLeftLock } from '../server/left-lock.ts';
import { removeOwnFiles } from './clone.ts';
import { misleadingHistory } from './misleading-history.ts';
import { expectOwnVolumes } from './own-volumes.ts';
import { expectPrimary, sourceLine, untilTimelineIsKnown } from './rewind-source.ts';
import { apartFromMounts } from './rewind-target.ts';

/**
 * pg_rewind prints this before it changes the first file, and while it does. If it fails earlier (WAL is gone, the
 * source cannot be reached), the data is unchanged. A dry run would show the same, but it also fetches everything, and
 * throws it away.
 */
const changesFiles = /need to copy|%\) copied/;

/** From this version on pg_rewind has `--no-sync`. */
const noSyncSince = 12;

/** The versions from which pg_rewind has `--restore-target-wal` and `--config-file`. */
const [restoreSince, configFileSince] = [13, 15];

/** Earlier versions of pg_rewind take the timeline of the last checkpoint, even if a standby has replayed a later one. */
const replayedTimelineSince = 16;

/** The data itself cannot be rewound. */
class NotRewindable extends Error {
  override readonly name = 'NotRewindable';
}

/**
 * Rewinds the data to where the history of `source` branched off. Only a failure that is due to the data has the
 * trouble `other`, on which `remove_data_directory_on_rewind_failure` acts.
 */
export async function rewindData(
  work: ManagedContext,
  source: DataSource,
  url: string,
  signal: AbortSignal,
  options: RewindOptions = {},
): Promise<void> {
  try {
    await rewind(work, await checkedSource(work, source, signal), url, options, signal);
  } catch (cause) {
    const { message, sqlstate } = serverError('rewind', cause);
    const isOfData = cause instanceof NotRewindable && !signal.aborted;
    throw new ServerError(message, isOfData ? 'other' : 'refused', sqlstate, { cause });
  }
}

async function rewind(
  work: ManagedContext,
  source: DataSource,
  url: string,
  { hasStrayWal, restoreCommand }: RewindOptions,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place } = work;
  const running = await postmasterPid(place.directory);
  if (running !== null) throw new Error(`process ${running} is using the data directory`);
  await endLeftProgram(place, settings.clock);
  await expectOwnVolumes(work);
  const major = await majorOf(work);
  const database = parseUrl(url)?.database ?? settings.address.database;
  const role = settings.rewind ?? settings.credentials;
  const timeline = await untilTimelineIsKnown(work, source, database, signal);
  await expectPrimary(work, source, database, signal);
  await rescueWal(work, hasStrayWal === true ? 'stray' : 'own', signal);
  await writePgpass(work);
  // The source's synchronous standby may be this very server.
  const options = triggerOptions(triggerWayOf(source, role.user)) || null;
  const args = [
    `--source-server=${conninfoOf(work, source, role, { ...sendTimeout(major), dbname: database, options })}`,
    '--progress',
    ...(major < noSyncSince ? [] : ['--no-sync']),
    ...(await restoreOptions(work, major, restoreCommand, signal)),
  ];
  try {
    // The recovery writes WAL, after which a standby cannot follow its former primary. So a refusal comes first.
    await expectRightFork(work, await sourceLine(work, source, database, timeline, signal), signal);
    await recoverAlone(work, major, signal);
    await runRewind(work, args, major, signal);
  } catch (cause) {
    if (!(cause instanceof ProgramError || cause instanceof NothingChanged) || signal.aborted) throw cause;
    await expectPrimary(work, await checkedSource(work, source, signal), database, signal);
    throw new NotRewindable(cause.message);
  }
}

async function runRewind(
  work: ManagedContext,
  args: readonly string[],
  major: number,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const { root, wal } = place.directory;
  const layout = await keepLayout(work);
  for (const folder of [root, wal, ...layout.links.filter(isTablespace).map(({ target }) => target)])
    await dropLostAndFound(work, folder);
  const like = await savedStartEnvironment(work);
  const environment = { ...inEnglish, ...(await keyPasswordEnvironment(work, 'rewind')) };
  // `restore_command` expects the server's working directory and environment.
  const line = ['-c', 'cd "$0" && exec "$@"', root, programFile(settings, 'pg_rewind'), ...args];
  await asUnfinished(place, user, 'rewind', async (pidFile) => {
    await detachLinks(work, layout);
    const program = { file: '/bin/sh', user, like, environment, pidFile };
    const before = await fingerprint(root);
    const run = (pgdata: string): Promise<string> =>
      runWithProgress(work, { ...program, args: [...line, `--target-pgdata=${pgdata}`] }, signal);
    await apartFromMounts(work, run).catch(async (error: unknown) => {
      if (!(error instanceof ProgramError)) throw error;
      const message = error.message.replace(program.file, 'pg_rewind');
      if (changesFiles.test(error.said) || (await fingerprint(root)) !== before)
        throw new ProgramError(message, error.said);
      await restoreLayout(work, layout);
      await forgetLayout(work);
      throw new NothingChanged(message);
    });
    await removeOwnFiles(work);
    await restoreLayout(work, layout);
    await signalStandby(place.directory, major);
    await syncData(work, pidFile, signal);
  });
  await forgetLayout(work);
}

/** Evidence that does not depend on pg_rewind's output: every rewind rewrites these files. */
async function fingerprint(root: string): Promise<string> {
  const names = ['base/1/pg_filenode.map', 'global/pg_filenode.map', 'global/pg_control', 'postgresql.auto.conf'];
  const found = await Promise.all(names.map((name) => stat(join(root, name)).catch(nullWhenMissing)));
  return found.map((file) => file?.mtimeMs).join();
}

/** Lets pg_rewind fetch WAL that the server has recycled. It refuses the option without a `restore_command`. */
async function restoreOptions(
  work: ManagedContext,
  major: number,
  ofCluster: string | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { configDir, directory } = work.place;
  if (major < restoreSince || (major < configFileSince && configDir !== directory.root)) return [];
  const configured = async (): Promise<string> =>
    (await configuredValues(work, configOptions(work), ['restore_command'], signal).catch(() => null))?.get(
      'restore_command',
    ) ?? '';
  // The configuration of a former primary has no recovery settings.
  const command = work.settings.recoveryConf['restore_command'] ?? ((await configured()) || (ofCluster ?? ''));
  if (command === '') return [];
  // The next start rewrites this file.
  const file = join(configDir, storedFiles.upstream.name);
  const owner = await ownershipOf(directory);
  await work.alone(() => replaceFile(file, `${settingLine('restore_command', command)}\n`, owner));
  if (major >= configFileSince) return ['--restore-target-wal', `--config-file=${file}`];
  return (await configured()) === '' ? [] : ['--restore-target-wal'];
}

/** Throws if pg_rewind would succeed without undoing all changes. */
async function expectRightFork(work: ManagedContext, theirs: WalLine, signal: AbortSignal): Promise<void> {
  const timeline = timelineOf(await controlData(work, signal));
  const why = misleadingHistory({ timeline, switches: await historyOf(work.place.directory, timeline) }, theirs);
  if (why !== null) throw new NothingChanged(why);
}

/**
 * pg_rewind needs data that was shut down cleanly. After a crash, recovery in single-user mode achieves that. Some
 * versions of pg_rewind would do it themselves, but not for a standby, and not with a configuration outside the data
 * directory. The recovery also writes a checkpoint on the last replayed timeline, which older versions need.
 */
async function recoverAlone(work: ManagedContext, major: number, signal: AbortSignal): Promise<void> {
  const { settings, place, user } = work;
  const control = await controlData(work, signal);
  const { state } = control;
  const isClean = state === 'shut down' || state === 'shut down in recovery';
  // pg_rewind ignores WAL that a standby has received but not replayed. Its next start would replay that past the fork.
  const mayHaveUnreplayed = work.isUnmanaged === true && state === 'shut down in recovery';
  if (isClean && !mayHaveUnreplayed && (major >= replayedTimelineSince || timelineOf(control) === control.timeline))
    return;
  await clearLeftLock(work, signal);
  const wasMarked = await isMarkedPrimary(place.directory.root);
  await removeRecoverySignals(place.directory);
  // Keeps the checkpoint from removing files that are not archived.
  const noArchive = ['-c', 'archive_mode=on', '-c', 'archive_command=false'];
  // Otherwise the checkpoint would remove WAL that pg_rewind reads: back to the last checkpoint before the histories diverged.
  const allWal = ['-c', major >= 13 ? 'wal_keep_size=1000000' : 'wal_keep_segments=65536'];
  const options = [...configOptions(work), ...noArchive, ...allWal];
  const args = ['--single', '-D', place.directory.root, ...options, 'template1'];
  const file = programFile(settings, 'postgres');
  try {
    // It ends at the end of its input, which is empty.
    await runProgram({ file, args, user, environment: inEnglish }, settings.clock, signal);
  } finally {
    if (state === 'in archive recovery' || state === 'shut down in recovery')
      await signalStandby(place.directory, major);
    else if (wasMarked) await markPrimary(place.directory, major);
  }
}
