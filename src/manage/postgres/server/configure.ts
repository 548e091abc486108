import type { PendingRestart, ServerPlan, SettingsObjection } from '../../../domain/managed.ts';
import { unpinSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { postmasterPid, reloadPostmaster } from '../../../postgres/files/data-directory.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { isStandbyOnDisk, markPrimary, unmarkPrimary } from '../../../postgres/files/recovery-signal.ts';
import { ServerError } from '../../../postgres/port.ts';
import { writeRecord } from '../../../postgres/sql/write-record.ts';
import { saveStartEnvironment } from '../conf/kept-environment.ts';
import { connectOrBorrow, majorOf } from '../conf/own-server.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { restartObstacle } from '../conf/restart-obstacle.ts';
import { writeServerConf } from '../conf/server-conf.ts';
import { SettingsError } from '../conf/settings-error.ts';
import { pendingWith, startableAsStandby, type StartablePlan } from '../conf/standby-minimums.ts';
import { allowStart } from '../conf/start-permission.ts';
import { refreshUpstream } from '../conf/upstream-conf.ts';
import { controlText } from '../data/inspect.ts';
import { forgetLayout } from '../data/kept-layout.ts';
import { unmark } from '../data/unfinished.ts';
import { configurationRead, pendingRestart } from '../sql/recovery-state.ts';
import { revertedBecause } from './fallback.ts';

/** The longest wait for a reload, which normally reaches new connections within milliseconds. */
const reloadMs = 2_000;

/**
 * Updates the configuration files and a running server as planned; resolves to the settings that still need a restart.
 * Does not change where a standby streams from. Throws, after everything else has taken effect, when PostgreSQL does
 * not take a setting.
 */
export async function configureServer(
  work: ManagedContext,
  planned: ServerPlan,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const { directory } = work.place;
  const major = await majorOf(work);
  // An upgrade was aborted, and the agent continues with the old server.
  await allowStart(directory, 'upgrade');
  const pid = await postmasterPid(directory);
  if (pid === null) {
    await writeServerConf(work, planned, major, signal);
    return new Map();
  }
  await saveStartEnvironment(work, pid);
  const wasPinned = await work.alone(() => unpinSettings(directory, 'fallback'));
  const before = await askIfAdmitted(work, configurationRead(), signal).catch(async (error: unknown) => {
    // A starting standby may need WAL, and so its new credentials, before it can answer.
    if (!signal.aborted && (await refreshUpstream(work, planned, major))) await signalReload(work);
    throw error;
  });
  await forgetUnfinished(work);
  const isStandby = await isStandbyOnDisk(directory, major);
  const isHeld = !isStandby && planned.primarySinceWallMs !== null;
  // A standby can be restarted at any time, for a slot or by hand, so its settings must allow a start. The same holds
  // for a primary whose data is marked as a standby's: without its agent it starts as one.
  const { plan, raised } =
    isStandby || isHeld ? startableAsStandby(planned, await controlText(work, signal), major) : unraised(planned);
  if (!isStandby && !isHeld) await unmarkPrimary(directory);
  const { changed, objection } = await writeServerConf(work, plan, major, signal);
  const refreshed = isStandby ? await refreshUpstream(work, plan, major) : await refreshPasswords(work);
  // Without a login the files may have been corrected by hand, and only a reload lets the agent in again.
  if (changed || refreshed || wasPinned || before === null) await reload(work, before, signal);
  // Waiting commits continue when a synchronous standby reports that it has them. A standby that has just become
  // synchronous has already sent its report. It sends the next one with new WAL, or after
  // `wal_receiver_status_interval`, ten seconds. So new WAL is written. Its walsender has already got the reload.
  if (changed && !isStandby && plan.synchronousStandbyNames) await askIfAdmitted(work, writeRecord(), signal);
  // Only after the reload: while `restart_after_crash` is on, PostgreSQL's own restart would turn the server into a standby.
  // A server that is being restarted meanwhile must not find the mark.
  if (isHeld && (await postmasterPid(directory)) === pid) await markPrimary(directory, major);
  return review(work, raised, objection, signal);
}

/** As `configureServer`, but changes no configuration: for a server that somebody else has reloaded or restarted. */
export async function checkServer(
  work: ManagedContext,
  planned: ServerPlan,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const { raised } = startableAsStandby(planned, await controlText(work, signal), await majorOf(work));
  return review(work, raised, null, signal);
}

/** Resolves to the settings that need a restart. Throws SettingsError if there is anything to correct. */
async function review(
  work: ManagedContext,
  raised: PendingRestart,
  refused: string | null,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const pending = pendingWith((await askIfAdmitted(work, pendingRestart(), signal)) ?? new Map(), raised);
  const obstacle = await restartObstacle(work, signal);
  const reverted = await revertedBecause(work, signal);
  const faults = [
    refused ?? [],
    obstacle === null ? [] : `the server is running, but would fail to restart: ${obstacle}`,
  ].flat();
  const objections: SettingsObjection[] = [];
  if (faults.length > 0) objections.push({ code: 'configuration_failed', what: faults.join('; ') });
  if (reverted !== null) objections.push({ code: 'settings_reverted', what: reverted });
  if (objections.length > 0) throw new SettingsError({ pendingRestart: pending, objections });
  return pending;
}

function unraised(plan: ServerPlan): StartablePlan {
  return { plan, raised: new Map() };
}

/** A server answers on the data, so a marker of interrupted work is stale. It would have the data removed at the next stop. */
async function forgetUnfinished(work: ManagedContext): Promise<void> {
  if (await exists(work.place.unfinished)) await unmark(work.place);
  await forgetLayout(work);
}

/** A primary needs current passwords, too, because it may stream as a standby later. */
async function refreshPasswords(work: ManagedContext): Promise<false> {
  await work.alone(() => writePgpass(work));
  return false;
}

/** Makes a change to the configuration files, and resolves once new connections begin with it. */
export async function reloadServer(
  work: ManagedContext,
  signal: AbortSignal,
  change: () => Promise<unknown>,
): Promise<void> {
  const before = await ask(work, configurationRead(), signal);
  await work.alone(change);
  await reload(work, before, signal);
}

async function reload(work: ManagedContext, readBefore: string | null, signal: AbortSignal): Promise<void> {
  const { clock } = work.settings;
  await signalReload(work);
  const deadline = clock.monotonicMs() + reloadMs;
  while (clock.monotonicMs() < deadline) {
    if ((await askIfAdmitted(work, configurationRead(), signal)) !== readBefore) return;
    await pause(clock, 10, signal);
  }
}

/** By a signal, not by SQL, because a standby that does not accept connections yet can reload, too. */
export async function signalReload(work: ManagedContext): Promise<void> {
  await reloadPostmaster(work.place.directory);
}

/** A new connection begins with the configuration that the postmaster has read. A borrowed one reads it after the postmaster. */
async function ask<Result>(work: ManagedContext, statement: Statement<Result>, signal: AbortSignal): Promise<Result> {
  const connection = await connectOrBorrow(work, signal);
  try {
    return await connection.run(statement, signal);
  } finally {
    await connection.close();
  }
}

/** As `ask`; null = the agent cannot log in. That must not prevent the change that corrects it. */
async function askIfAdmitted<Result>(
  work: ManagedContext,
  statement: Statement<Result>,
  signal: AbortSignal,
): Promise<Result | null> {
  try {
    return await ask(work, statement, signal);
  } catch (error) {
    // A server that is starting, stopping or slow is configured by the next attempt.
    if (error instanceof ServerError && ['refused', 'other', 'not_running'].includes(error.trouble)) return null;
    throw error;
  }
}
