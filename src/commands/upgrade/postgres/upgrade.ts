import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { shell } from '../../../base/command.ts';
import { describeError } from '../../../base/errors.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { majorOf } from '../../../domain/version.ts';
import { majorOf as majorOnData } from '../../../manage/postgres/conf/own-server.ts';
import { configOptions } from '../../../manage/postgres/conf/server-conf.ts';
import { startObstacle } from '../../../manage/postgres/conf/start-check.ts';
import { allowStart, forbidStart } from '../../../manage/postgres/conf/start-permission.ts';
import { controlData } from '../../../manage/postgres/data/inspect.ts';
import { endLeftProgram, mark, unfinishedWork, unmark } from '../../../manage/postgres/data/unfinished.ts';
import {
  clearData,
  expectEmpty,
  linkTarget,
  makeDataDirectory,
} from '../../../manage/postgres/rebuild/empty-directory.ts';
import { type PrivateServer, withPrivateServer } from '../../../manage/postgres/server/private-server.ts';
import { stopServer } from '../../../manage/postgres/server/run-server.ts';
import { stopFast, stopImmediately } from '../../../manage/postgres/server/stop-server.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import type { StartEnvironment } from '../../../postgres/control/start-environment.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, postmasterPid, walFilesIn, walFileStart } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import { markPrimary, removeRecoverySignals, unmarkPrimary } from '../../../postgres/files/recovery-signal.ts';
import { endOfWal } from '../../../postgres/sql/skip-segment.ts';
import { copyToTry } from '../../../postgres/sql/try-decoding.ts';
import {
  type ConsumerSlot,
  consumerSlots,
  fileSettings,
  heldWal,
  upgradeFacts,
} from '../../../postgres/sql/upgrade-facts.ts';
import { passPositions } from '../../../postgres/wal/pass-positions.ts';
import { onwardObstacle } from '../../../postgres/wal/wal-room.ts';
import { drain, expectDrained } from './drain.ts';
import { inDatabase } from './in-database.ts';
import { makeNewCluster, type NewCluster, type Original, quiet } from './new-cluster.ts';
import { openServer } from './open-server.ts';
import { carryOrigins, originsOf } from './origins.ts';
import { type PgUpgrade, runPgUpgrade } from './pg-upgrade.ts';
import type { ReplicationOrigin } from './replication-origins.ts';
import { withSources } from './setting-sources.ts';
import { makeSuccessors } from './successors.ts';

export interface UpgradeOptions extends Pick<PgUpgrade, 'binDir' | 'jobs' | 'mode'> {
  /** How long writers may have to wait for consumers. */
  readonly drainMs: number;
  /** Called before each step. */
  readonly tell: (step: string) => void;
  /** Runs the long step, pg_upgrade, and may report its progress meanwhile. */
  readonly watch?: <T>(run: () => Promise<T>) => Promise<T>;
}

/** Throws unless a server runs on the data, answers where its agent expects it, and would start again. */
export async function lookAtOriginal(old: ManagedContext, signal: AbortSignal): Promise<LookedAt> {
  const { address } = old.settings;
  const { directory } = old.place;
  if ((await postmasterPid(directory)) === null)
    throw new Error(`no server is running on ${directory.root}; start it, or correct postgresql.data_dir`);
  const look = async (connection: Connection): Promise<Omit<LookedAt, 'copyTrouble'>> => {
    const slots = await connection.run(consumerSlots(), signal);
    return {
      server: await connection.run(upgradeFacts(), signal),
      settings: await withSources(old.place, await connection.run(fileSettings(), signal)),
      slots,
      plugins: [...new Set(slots.map(({ plugin }) => plugin))],
      end: await connection.run(endOfWal(), signal),
      walElsewhere: await linkTarget(directory.wal),
    };
  };
  const looked = await inDatabase(old, address, address.database, look, signal);
  const found = { ...looked, copyTrouble: await copyTroubleOf(old, looked.slots, signal) };
  if (found.server.systemIdentifier !== (await systemIdentifierIn(directory)))
    throw new Error(`the server on port ${address.port} does not use ${directory.root}`);
  // It may run with what its files said before somebody changed them. Once stopped it would stay down.
  const obstacle = await startObstacle(old, configOptions(old), signal);
  if (obstacle === null) return found;
  throw new Error(`the server is running, but would fail to restart; fix its configuration first: ${obstacle}`);
}

export interface LookedAt extends Original {
  readonly slots: readonly ConsumerSlot[];
  /** The end of WAL. */
  readonly end: Lsn;
  /** Why slots cannot be copied, which is how waiting changes are found; null = they can. */
  readonly copyTrouble: string | null;
  /** The target of the link `pg_wal`; null = it is in the data directory. */
  readonly walElsewhere: string | null;
}

/** One test is enough: every copy needs the same plugin and a free slot. */
async function copyTroubleOf(
  old: ManagedContext,
  slots: readonly ConsumerSlot[],
  signal: AbortSignal,
): Promise<string | null> {
  const slot = slots.find(({ isLost, confirmed }) => !isLost && confirmed !== null);
  if (slot === undefined) return null;
  const copy = (connection: Connection): Promise<null> => connection.run(copyToTry(slot.name), signal);
  try {
    return await inDatabase(old, old.settings.address, slot.database, copy, signal);
  } catch (error) {
    signal.throwIfAborted();
    return describeError(error);
  }
}

/**
 * Makes the new cluster, and lets pg_upgrade check both, while the old server runs. Resolves to the settings that the
 * new version does not accept. The caller deletes what this has made, or uses it.
 */
export async function prepare(
  old: ManagedContext,
  target: ManagedContext,
  original: Original,
  { major, walDir, ...how }: Pick<PgUpgrade, 'binDir' | 'jobs' | 'mode'> & Pick<NewCluster, 'major' | 'walDir'>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const refused = await makeNewCluster(old, target, { major, walDir }, original, signal);
  await runPgUpgrade(old, target, { server: original.server, does: 'check', ...how }, signal);
  return refused;
}

/** Longer than the record of a shutdown. */
const lastRecordBytes = 1_024n;

/** A position that no consumer has passed. Throws unless the server was shut down cleanly. */
async function endOfStopped(work: ManagedContext, signal: AbortSignal): Promise<Lsn> {
  const { state, checkpointLsn } = await controlData(work, signal);
  if (state === 'shut down') return checkpointLsn + lastRecordBytes;
  throw new Error(`the server on ${work.place.directory.root} was not shut down cleanly: its state is "${state}"`);
}

/**
 * Moves everything from a running cluster to the new one that `prepare` has made, which nobody else can reach yet. The
 * old data is not changed. If this throws, `takeBack` starts the old server again. Resolves to the new system
 * identifier.
 */
export async function upgradeData(
  old: ManagedContext,
  target: ManagedContext,
  { server }: Original,
  { binDir, jobs, mode, drainMs, tell, watch = (run) => run() }: UpgradeOptions,
  signal: AbortSignal,
): Promise<string> {
  const major = majorOf(server.versionNum);
  const { directory } = old.place;
  tell('block writes, and wait for consumers to catch up');
  const confirmed = await drain(old, drainMs, signal);
  tell('stop the old server');
  // If somebody started the server during the copy, what it wrote would be missing in the new cluster.
  await forbidStart(directory, 'upgrade');
  await stopServer(old, signal);
  await unmarkPrimary(directory);
  tell('verify that consumers have received all changes');
  let slots: readonly ConsumerSlot[] = [];
  let origins: readonly ReplicationOrigin[] = [];
  const look = async (alone: Parameters<typeof expectDrained>[1]): Promise<void> => {
    slots = await expectDrained(old, alone, confirmed, major, signal);
    origins = await originsOf(old, alone, signal);
  };
  await withPrivateServer(old, look, signal, quiet(major));
  const end = await endOfStopped(old, signal);
  tell('run pg_upgrade');
  const script = await watch(() => runPgUpgrade(old, target, { server, binDir, mode, does: 'upgrade', jobs }, signal));
  if (script !== null) tell(`(update the extensions afterwards: ${shell`psql -f ${script}`.text})`);
  tell('create the slots in the new cluster');
  await makeSuccessors(target, slots, end, signal);
  await carryOrigins(target, origins, signal);
  // A server that somebody starts on the old data by hand is a standby, and accepts no writes.
  await endOfStopped(old, signal);
  await markPrimary(directory, major);
  await allowStart(directory, 'upgrade');
  return systemIdentifierIn(target.place.directory);
}

/**
 * Starts the old server as before, even if stopping the new one fails. `discard` comes after it. `identifier`: that of
 * a finished new cluster; null = there was none.
 */
export async function takeBack(
  old: ManagedContext,
  target: ManagedContext,
  { identifier, like }: { readonly identifier: string | null; readonly like: StartEnvironment | null },
  signal: AbortSignal,
): Promise<void> {
  const { clock } = old.settings;
  await endLeftProgram(target.place, clock).catch(() => undefined);
  await stopImmediately(target.place.directory, clock).catch(() => undefined);
  const { root, wal } = old.place.directory;
  // The copy may have filled the disk, and the old server would stop again.
  if (Math.min(await freeBytesAt(root), await freeBytesAt(wal)) < sparedBytes)
    await discard(target, identifier).catch(() => undefined);
  await openServer(old, like, signal);
}

/** Throws when the directory no longer holds the old cluster. */
export async function expectOldData({ place: { directory } }: ManagedContext, identifier: string): Promise<void> {
  const found = await systemIdentifierIn(directory).catch(nullWhenMissing);
  if (found === identifier) return;
  const what = found === null ? 'no data' : `the data of another cluster (${found})`;
  throw new Error(`the old cluster ${identifier} is no longer in ${directory.root}, which contains ${what}`);
}

/** Throws when the old server would not start. Checked before the new server is stopped. */
export async function expectStart(old: ManagedContext, signal: AbortSignal): Promise<void> {
  const obstacle = await startObstacle(old, configOptions(old), signal);
  if (obstacle !== null) throw new Error(`the old server would not start, so the new one keeps running: ${obstacle}`);
}

/**
 * For an old server that replaces the new one: moves its WAL past `end`, the last position that consumers may have read
 * there. They would miss what is written below that. Throws, before it writes anything, when there is not enough space.
 */
export async function goBeyond(old: ManagedContext, end: Lsn, signal: AbortSignal): Promise<void> {
  await forbidStart(old.place.directory, 'upgrade');
  // A command that was killed may have left a server running.
  await stopFast(old.place.directory, null, old.settings.clock, signal);
  // If somebody has started the data, it has become a standby's, and would never become a primary.
  await removeRecoverySignals(old.place.directory);
  const goOn = async (connection: Connection): Promise<void> => {
    const held = await connection.run(heldWal(), signal);
    const obstacle = onwardObstacle(held, end, await freeBytesAt(old.place.directory.wal));
    if (obstacle !== null) throw new Error(`the old server cannot take over: ${obstacle}`);
    await passPositions(connection, end, signal);
  };
  const pass = ({ address }: PrivateServer): Promise<void> => inDatabase(old, address, address.database, goOn, signal);
  const major = await majorOnData(old);
  try {
    await withPrivateServer(old, pass, signal, quiet(major));
  } finally {
    // Until Consul names this cluster, a server that somebody starts here by hand is a standby.
    await markPrimary(old.place.directory, major);
    await allowStart(old.place.directory, 'upgrade');
  }
}

/**
 * Stops a server, and resolves to a position past all of its WAL. One that has crashed recovers first. If it can't, for example on a
 * full disk, the end of its WAL files is the position: no consumer can be beyond it.
 */
export async function lastPosition(work: ManagedContext, signal: AbortSignal): Promise<Lsn> {
  await stopServer(work, signal);
  if ((await controlData(work, signal)).state !== 'shut down') {
    await removeRecoverySignals(work.place.directory);
    try {
      await withPrivateServer(work, () => Promise.resolve(), signal, quiet(await majorOnData(work)));
    } catch (error) {
      signal.throwIfAborted();
      const end = await endOfWalFiles(work.place.directory);
      if (end === null) throw error;
      return end;
    }
  }
  return endOfStopped(work, signal);
}

/** The end of the segment after the last WAL file, since a position can be known before its file exists. Null = no files. */
async function endOfWalFiles({ wal }: DataDirectory): Promise<Lsn | null> {
  const last = [...(await walFilesIn(wal))].sort((a, b) => (a.slice(8) < b.slice(8) ? -1 : 1)).at(-1);
  if (last === undefined) return null;
  const { size } = await stat(join(wal, last));
  return walFileStart(last, size) + 2n * BigInt(size);
}

/** Stops a primary that another one replaces. A server that somebody starts there by hand is a standby, and accepts no writes. */
export async function closeForGood(work: ManagedContext): Promise<void> {
  await stopServer(work, new AbortController().signal);
  await markPrimary(work.place.directory, await majorOnData(work));
  await allowStart(work.place.directory, 'upgrade');
}

/** Reserves the directory for the new cluster. Throws when it contains anything that no upgrade of ours has left. */
export async function claim(target: ManagedContext): Promise<void> {
  await discard(target, null);
  await makeDataDirectory(target);
  await expectEmpty(target);
  // An agent that finds the directory with this mark empties it.
  await mark(target.place, target.user, 'bootstrap');
}

/** Removes the mark: from now on it is a cluster like any other. */
export function release(target: ManagedContext): Promise<void> {
  return unmark(target.place);
}

/** Deletes a new cluster that an upgrade has made and that is not in use; anything else stays. */
export async function discard(target: ManagedContext, identifier: string | null): Promise<void> {
  const { place, settings } = target;
  const isReady = identifier !== null && (await systemIdentifierIn(place.directory).catch(() => null)) === identifier;
  if (!isReady && (await unfinishedWork(place)) !== 'bootstrap') return;
  await endLeftProgram(place, settings.clock);
  await stopImmediately(place.directory, settings.clock);
  await clearData(target);
  await unmark(place);
}
