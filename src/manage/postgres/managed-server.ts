import { oneAtATime } from '../../base/one-at-a-time.ts';
import { createSharedSession, type SharedSession } from '../../postgres/connection/shared-session.ts';
import { givenUp, serverError } from '../../postgres/connection/trouble.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { refuseNewerFiles } from '../../postgres/files/newer-files.ts';
import { placeOf } from '../../postgres/files/place.ts';
import { serverUserOf } from '../../postgres/files/server-user.ts';
import type { ManagedServer } from '../../postgres/managed-port.ts';
import type { ManagedServerSettings } from '../../postgres/managed-settings.ts';
import { recordOwner } from '../../slots/postgres/volumes.ts';
import { layoutOf } from './conf/layout.ts';
import { connectOrBorrow } from './conf/own-server.ts';
import { configOptions } from './conf/server-conf.ts';
import { startObstacle } from './conf/start-check.ts';
import { readWorkingSettings, type WorkingSettings, writeWorkingSettings } from './conf/working-settings.ts';
import { copyMeter } from './data/copy-progress.ts';
import { inspect } from './data/inspect.ts';
import { keptConfig } from './data/kept-layout.ts';
import { createArchiver, hasPendingWal, spoolBeforeFollowing } from './data/pending-wal.ts';
import { readSavedConfig, writeSavedConfig } from './files/saved-config.ts';
import { readLastTerm, readScope, writeScope, writeTerm } from './files/term-file.ts';
import { withoutReplayConflicts } from './promotion/replay-conflicts.ts';
import { bootstrapServer } from './rebuild/bootstrap.ts';
import { bringSlots, removeBroughtSlots } from './rebuild/bring-slots.ts';
import { cloneData, restoreData } from './rebuild/clone.ts';
import { copyObstacle } from './rebuild/copy-obstacle.ts';
import { removeData } from './rebuild/empty-directory.ts';
import { rewindData } from './rebuild/rewind.ts';
import { checkedSource } from './remote/checked-source.ts';
import { compareWal } from './remote/compare-wal.ts';
import { oneSource } from './remote/one-source.ts';
import { readLine } from './remote/read-line.ts';
import { remoteReader } from './remote/read-remote-slots.ts';
import { createWitness } from './remote/witness-connection.ts';
import { checkServer, configureServer } from './server/configure.ts';
import { followUpstream } from './server/follow.ts';
import { checkpointForHandover } from './server/password-check.ts';
import { restartServer } from './server/restart.ts';
import { promoteServer, startServer, stopServer } from './server/run-server.ts';
import { stopImmediately } from './server/stop-server.ts';
import { createUrgentStop } from './server/urgent-stop.ts';
import { openForWrites } from './server/writers.ts';

/**
 * The real server of an agent that manages it. Nothing is touched before the first call. `latest` returns the settings
 * at the start of each task. The data directory and the clock stay those of `settings`.
 */
export function createManagedServer(
  settings: ManagedServerSettings,
  latest: () => ManagedServerSettings = () => settings,
  session: SharedSession = createSharedSession(),
): ManagedServer {
  const place = placeOf(settings);
  const alone = oneAtATime();
  const archiver = createArchiver();
  const urgentStop = createUrgentStop();
  const readRemoteSlots = remoteReader();
  let copy: AbortController | null = null;
  let meter = copyMeter();
  /** Slots that were put into a copy which has not been started yet. */
  let brought: readonly string[] = [];
  /** The last working settings, while a rewind or a copy replaces the data directory that holds them. */
  let working: WorkingSettings | null = null;

  const doing = async <T>(verb: string, act: (work: ManagedContext) => Promise<T>): Promise<T> => {
    try {
      urgentStop.expectNoneAbandoned();
      const user = await serverUserOf(place.directory.root, settings.user);
      const layout = await layoutOf(place, settings.configDir, user);
      return await act({ settings: latest(), place: { ...place, ...layout }, alone, user, session });
    } catch (error) {
      throw error instanceof Error && error.name === 'AbortError' ? givenUp(verb) : serverError(verb, error);
    }
  };
  /** Work in which a server may start, or become writable. An urgent stop aborts it, from the moment of the call on. */
  const fenced = <T>(
    verb: string,
    signal: AbortSignal,
    act: (work: ManagedContext, signal: AbortSignal) => Promise<T>,
  ) => urgentStop.track(signal, (limited) => doing(verb, (work) => act(work, limited)));

  /** A copy, which `endCopy` can end. */
  const copying = async (
    verb: string,
    signal: AbortSignal,
    act: (work: ManagedContext, signal: AbortSignal) => Promise<void>,
  ) => {
    const ending = new AbortController();
    copy = ending;
    meter = copyMeter();
    await doing(verb, async (work) => {
      await refuseNewerFiles(place.directory);
      working = (await readWorkingSettings(work)) ?? working;
      await act({ ...work, measureBy: meter.measureBy }, AbortSignal.any([signal, ending.signal]));
      if (working !== null) await writeWorkingSettings(work, working);
      // The data is complete even if this fails, and it is repeated while the server runs.
      await recordOwner(place.directory, settings.member, settings.clock).catch(() => undefined);
    });
  };

  return {
    witness: createWitness(latest),
    inspect: (signal) => doing('inspect the data directory', (work) => inspect(work, signal)),
    recall: () =>
      doing("read the agent's state files", async (work) => ({
        ...((await hasPendingWal(work).catch(() => true)) ? { hasPendingWal: true as const } : {}),
        ...(await readLastTerm(place.directory, settings.member)),
        ledUnder: await readScope(place.directory),
        configText: (await keptConfig(work)) ?? (await readSavedConfig(place.directory)),
      })),
    saveConfig: (text) => doing('save the cluster configuration', () => writeSavedConfig(place.directory, text)),
    bootstrap: (plan, mayOpen, signal) => {
      meter = copyMeter();
      const { measureBy } = meter;
      return fenced('bootstrap', signal, (work, limited) =>
        bootstrapServer({ ...work, measureBy }, plan, mayOpen, limited),
      );
    },
    clone: (source, url, signal, names = [], isAskedFor = false, config) =>
      copying('copy the data', signal, async (work, limited) =>
        cloneData(work, await checkedSource(work, source, limited), url, { names, isAskedFor, config }, limited),
      ),
    restore: (signal) => copying('restore the data', signal, restoreData),
    bringSlots: (request, signal) =>
      doing('copy slots before the first start', async (work) => {
        const result = await bringSlots(work, request, signal);
        brought = result.copied.map(({ name }) => name);
        return result;
      }),
    endCopy: () => copy?.abort(),
    measureCopy: () => meter.read(),
    copyObstacle: (source, signal) => doing('check the copy', (work) => copyObstacle(work, source, signal)),
    archiveWal: (signal) => doing('archive WAL', (work) => archiver.run(work, signal)),
    removeData: (signal, options) =>
      doing('remove the data', async (work) => {
        await refuseNewerFiles(place.directory);
        working = (await readWorkingSettings(work)) ?? working;
        await archiver.without(() => removeData(work, options?.hasStrayWal === true ? 'stray' : 'own', signal));
      }),
    start: (plan, term, signal) =>
      fenced('start the server', signal, async (work, limited) => {
        const slots = brought;
        brought = [];
        // A failure does not keep the server down: `archiveWal` tries again, and reports it.
        if (term === null)
          await archiver.without(() => spoolBeforeFollowing(work, plan, limited)).catch(() => undefined);
        try {
          return await startServer(work, plan, term === null ? 'standby' : { term }, limited);
        } catch (error) {
          await removeBroughtSlots(work, slots);
          throw error;
        }
      }),
    stop: (mode, signal, successors = [], onPositions) =>
      mode === 'fast'
        ? doing('stop the server', (work) => stopServer(work, signal, successors, onPositions))
        : // Not through `doing`, which reads the disk.
          urgentStop.stopWith(() => stopImmediately(place.directory, settings.clock)),
    promote: (term, newestTimeline, skip, signal, warn) =>
      fenced('promote', signal, (work, limited) =>
        withoutReplayConflicts({ clock: settings.clock, connect: (over) => connectOrBorrow(work, over) }, () =>
          promoteServer(work, term, newestTimeline, skip, limited, warn),
        ),
      ),
    passPositions: (beyond, signal, warn) =>
      fenced('allow writes', signal, (work, limited) => openForWrites(work, beyond, limited, warn)),
    checkpoint: (signal) => doing('write a checkpoint', (work) => checkpointForHandover(work, signal)),
    recordTerm: (term, led) => doing('record the term', () => writeTerm(place.directory, settings.member, term, led)),
    recordScope: (scope) => doing('record the scope', () => writeScope(place.directory, scope)),
    follow: (plan, signal) => fenced('follow', signal, (work, limited) => followUpstream(work, plan, limited)),
    readLine: (source, identifier, signal) =>
      doing('read the timelines', async (work) =>
        readLine(work, await oneSource(work, source, signal), identifier, signal),
      ),
    readRemoteSlots: (question, signal) => doing('read the slots', (work) => readRemoteSlots(work, question, signal)),
    compareWal: (source, url, signal) =>
      doing('compare the WAL', async (work) =>
        compareWal(work, await checkedSource(work, source, signal), url, signal),
      ),
    rewind: (source, url, signal, options) =>
      copying('rewind', signal, (work, limited) =>
        archiver.without(() => rewindData(work, source, url, limited, options)),
      ),
    configure: (plan, signal, mode) =>
      doing('configure the server', (work) => (mode === 'check' ? checkServer : configureServer)(work, plan, signal)),
    startObstacle: (signal) =>
      doing('check the configuration', (work) => startObstacle(work, configOptions(work), signal)),
    restart: (plan, signal) =>
      fenced('restart the server', signal, (work, limited) => restartServer(work, plan, limited)),
  };
}
