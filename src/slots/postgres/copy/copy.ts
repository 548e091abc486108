// The file copy: how a slot gets onto a standby that cannot create it.
//
// Before PostgreSQL 16 a standby cannot create a logical slot, and no version can create one in the past. But every version
// reads `pg_replslot` when it starts. So the agent reads the slot from the primary over SQL, stops the standby, puts the slot
// there, and starts it again.
//
// Copying the slot's state file alone gives a slot that looks right and loses data (FACTS 2). These go with it:
//
// - The snapshot at `restart_lsn`. Without it, decoding skips changes and raises no error.
// - The WAL from `restart_lsn` on. A standby recycles WAL once more when it stops, so that is set aside first. A slot that is
//   older than the standby's base backup brings its WAL along: the backup has the catalog rows, and the primary still retains
//   the WAL. Those files are marked as archived, because an archive would refuse the duplicate forever.
// - The rewrite mappings, which a standby without logical slots deletes. They are rebuilt from WAL instead of copied. One method
//   then serves standbys, clones and existing backups, needs no privilege on the primary, and cannot race with a rewrite there.
//   The cost is one read of the slot's WAL, and a dependency on the layout of one record type. Another layout counts as
//   unreadable WAL.
//
// A healthy standby must not stay down because of us, and the agent can die between any two of `copySteps`. A damaged slot file
// causes a PANIC at startup. So everything is written and synced in a staging folder before the stop, where a full disk costs
// nothing, and little but renames remains. An intent file there tells the next agent that this one stopped the server. If the
// server does not start with the slots, they are removed and it is started without them.
//
// Only the holder of the restart turn, a lock in Consul, stops its standby. A cascading standby waits up to ten seconds for its
// upstream to copy first, because a restart there cuts the stream that protects catalog rows.
//
// Another manager may start the standby in between. Every step after the stop therefore checks that no server runs, and the copy
// starts over at the cost of one more restart. A placeholder in `postmaster.pid` would prevent that start, but after a crash it
// would prevent every start. Pausing Patroni would suspend failover for the whole cluster.

import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import type { CopyResult } from '../../../domain/local.ts';
import { minLsn } from '../../../domain/lsn.ts';
import { pinSettings, unpinSettings } from '../../../postgres/conf/pinned-settings.ts';
import { serverError } from '../../../postgres/connection/trouble.ts';
import type { ServerControl } from '../../../postgres/control/control.ts';
import { inheritable, type StartEnvironment, startEnvironmentOf } from '../../../postgres/control/start-environment.ts';
import {
  type DataDirectory,
  ownershipOf,
  postmasterPid,
  reloadPostmaster,
} from '../../../postgres/files/data-directory.ts';
import { isStandbyOnDisk, majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { CopyNotBegunError } from '../../../postgres/port.ts';
import { type FetchedWal, hasWal, type WalOnDisk } from '../../../postgres/wal/copy-wal.ts';
import { walFileSuffixes } from '../../../postgres/wal/own-wal.ts';
import type { MappingPart } from '../mappings/read-mappings.ts';
import { keepWal, restoreKeptWal } from './copy-kept-wal.ts';
import { type PlacedMappings, placeMappings, placeRemainingMappings, stageMappings } from './copy-mappings.ts';
import type { FetchedSlot, SkippedSlot } from './copy-source.ts';
import {
  clearStaging,
  copyIntent,
  placeSlot,
  placeSnapshots,
  placeWal,
  readIntent,
  readStartEnvironment,
  removeSlot,
  stage,
  writeIntent,
  writeStartEnvironment,
} from './copy-staging.ts';
import { notStoppedBecause } from './unattended-restart.ts';

/** What the steps of a copy need to know about this server. */
export interface CopyPlace {
  readonly member: string;
  readonly directory: DataDirectory;
  readonly control: ServerControl;
  readonly clock: Clock;
  readonly isManaged: boolean;
  /** How long the server stays down for rewrite mappings. The agent's check adds the rest once it runs again (S2.16.2). */
  readonly mappingsWithinMs: number;
  /** Resolves when the server accepts connections, or when it runs but has not accepted them in time; throws when it is down. */
  readonly untilReady: () => Promise<void>;
  /** Throws if the server may no longer be stopped. */
  readonly confirmStop?: (() => Promise<void>) | undefined;
}

/** The slots to put into place. `remove`: slots that are deleted without a replacement. */
export interface CopyWork {
  readonly slots: readonly FetchedSlot[];
  readonly remove: readonly string[];
  /** WAL that this server lacks. */
  readonly wal: readonly FetchedWal[];
  /** The rewrite mappings in the WAL between the slots' restart positions and `target.replayedLsn`. */
  readonly mappings: readonly MappingPart[];
  readonly target: Omit<WalOnDisk, 'walFiles'>;
  /** Settings that keep their present values through this restart, whatever the files say. */
  readonly pinned: ReadonlyMap<string, string>;
}

/** A step of a copy; an agent may die between any two of them. */
export interface CopyStep {
  readonly name: string;
  /** Whether the copy may be aborted before this step. False once the server is down. */
  readonly mayBeGivenUp: boolean;
  readonly run: (signal?: AbortSignal) => Promise<void>;
}

interface Progress {
  readonly placed: Set<string>;
  readonly skipped: SkippedSlot[];
  stoppedAtMs: number | null;
  mappings: PlacedMappings;
}

/** The steps up to the point where the server can be started again, in order. */
export function copySteps(place: CopyPlace, work: CopyWork, progress: Progress = newProgress()): readonly CopyStep[] {
  const { directory } = place;
  const intent = copyIntent(place.member, work.slots, work.remove);
  return [
    {
      name: 'stage',
      mayBeGivenUp: true,
      run: async (signal) => {
        await stage(directory, work.slots, work.wal, await ownershipOf(directory));
        await stageMappings(directory, work.mappings, signal);
      },
    },
    {
      name: 'intend',
      mayBeGivenUp: true,
      run: async () => writeIntent(directory, intent, await ownershipOf(directory)),
    },
    {
      name: 'keep WAL',
      mayBeGivenUp: true,
      run: async () => {
        const starts = work.slots.map(({ state }) => state.restartLsn);
        if (starts.length > 0) await keepWal(directory, starts.reduce(minLsn), work.target.walSegmentBytes);
      },
    },
    {
      name: 'stop',
      mayBeGivenUp: true,
      run: async (signal) => {
        const pid = await postmasterPid(directory);
        const environment = pid === null ? null : passedOn(place, await startEnvironmentOf(pid));
        if (environment !== null) await writeStartEnvironment(directory, environment, await ownershipOf(directory));
        await pinSettings(directory, 'copy', work.pinned);
        // After the pins, because they are part of the configuration that the start will read.
        const obstacle = await place.control.obstacle(environment, signal ?? new AbortController().signal);
        if (obstacle !== null) throw new Error(notStoppedBecause(obstacle));
        await place.confirmStop?.();
        if (!(await isStandby(directory))) throw new Error('the server is no longer a standby');
        progress.stoppedAtMs = place.clock.monotonicMs();
        await place.control.stop();
      },
    },
    {
      name: 'place WAL',
      mayBeGivenUp: false,
      run: whileDown(directory, async () => {
        const owner = await ownershipOf(directory);
        await restoreKeptWal(directory, work.target.walSegmentBytes, owner);
        if (work.wal.length > 0) await placeWal(directory, owner);
      }),
    },
    {
      name: 'place snapshots and mappings',
      mayBeGivenUp: false,
      run: whileDown(directory, async () => {
        await placeSnapshots(directory);
        progress.mappings = await placeMappings(directory, work.mappings, work.target, place.mappingsWithinMs);
      }),
    },
    ...work.slots.map((slot): CopyStep => ({
      name: `place ${slot.name}`,
      mayBeGivenUp: false,
      run: whileDown(directory, async () => {
        // A standby removes or recycles WAL once more when it stops, and may have written over the kept files.
        const walFiles = await walFileSuffixes(directory, work.target.walSegmentBytes);
        const { mappings } = progress;
        const mappingsLacking = mappings.kind === 'unreadable' ? mappings.why : null;
        const why = hasWal(slot.state.restartLsn, { ...work.target, walFiles })
          ? mappingsLacking
          : 'the WAL at its restart position was removed when this server stopped';
        if (why !== null) {
          progress.skipped.push({ name: slot.name, why });
          return;
        }
        // In its predecessor's directory the slot would have that one's identity, and so its proof of complete mappings.
        if (mappings.kind === 'unfinished') await removeSlot(directory, slot.name);
        await placeSlot(directory, slot.name);
        progress.placed.add(slot.name);
      }),
    })),
    ...work.remove.map((name): CopyStep => ({
      name: `remove ${name}`,
      mayBeGivenUp: false,
      run: whileDown(directory, () => removeSlot(directory, name)),
    })),
  ];
}

/**
 * Stops the server, puts the slots in place, starts it. An abort ends the copy only before the stop: afterwards the
 * server must come up again. The staging folder stays until the caller has recorded the result and deletes it. Throws
 * when the slots could not be put in place; then the server runs without them, unless the message says that it does not
 * run.
 */
export async function runCopy(place: CopyPlace, work: CopyWork, signal: AbortSignal): Promise<CopyResult> {
  const progress = newProgress();
  try {
    for (const step of copySteps(place, work, progress)) {
      if (step.mayBeGivenUp) signal.throwIfAborted();
      await step.run(signal);
    }
  } catch (error) {
    await giveUp(place, progress, error);
  }
  await startWith(place, [...progress.placed]);
  const downMs = Math.round(place.clock.monotonicMs() - (progress.stoppedAtMs ?? place.clock.monotonicMs()));
  // The slots are in place whatever happens here, and the check repeats it.
  if (progress.mappings.kind === 'unfinished') await placeRemainingMappings(place.directory).catch(() => undefined);
  return {
    copied: work.slots
      .filter(({ name }) => progress.placed.has(name))
      .map(({ name, state, snapshotFile }) => ({
        name,
        restartLsn: state.restartLsn,
        snapshot: snapshotFile === null ? 'none' : 'copied',
        ...(progress.mappings.kind === 'complete' ? {} : { mayLackMappings: true }),
      })),
    skipped: progress.skipped,
    downMs,
  };
}

/**
 * Starts the server that an earlier agent stopped. The slots that agent put in place stay if the
 * server starts with them. The intent, which lists them, stays until they are in the ledger.
 */
export async function finishInterrupted(place: CopyPlace): Promise<void> {
  const intent = await readIntent(place.directory, place.member);
  // Without it, the stop was somebody else's, or the data has been replaced since.
  if (intent !== null) await startWith(place, intent.slots);
}

/**
 * Starts the server. If it does not start, removes the slots, starts it without them, and throws. While the server is
 * down the intent stays, so that another attempt follows.
 */
async function startWith(place: CopyPlace, slots: readonly string[]): Promise<void> {
  const { directory } = place;
  let failure: unknown;
  try {
    // Another manager that has found the server stopped restarts it, which can end this start. Only a second failure counts.
    await startUnlessRunning(place).catch(() => startUnlessRunning(place));
    return;
  } catch (error) {
    failure = error;
  }
  const why = `the server did not start with slots ${slots.join(', ')}: ${describeError(failure)}`;
  if (slots.length === 0 || (await postmasterPid(directory)) !== null || !(await isStandby(directory)))
    throw new Error(why, { cause: failure });
  for (const name of slots) await removeSlot(directory, name);
  try {
    await startUnlessRunning(place);
  } catch (error) {
    throw new Error(`${why}; it does not start without them either, and is down: ${describeError(error)}`, {
      cause: error,
    });
  }
  await clearStaging(directory);
  throw new Error(`${why}; it was restarted without them`, { cause: failure });
}

/** A server that the agent does not manage gets every variable back, because it may need `PGPASSWORD` to stream. */
function passedOn({ isManaged }: CopyPlace, start: StartEnvironment | null): StartEnvironment | null {
  return isManaged && start !== null ? inheritable(start) : start;
}

async function startUnlessRunning(place: CopyPlace): Promise<void> {
  const { directory, control, untilReady } = place;
  if ((await postmasterPid(directory)) === null) {
    // Somebody may be replacing the data, and an unfinished base backup would start as a second primary.
    if (!(await isStandby(directory))) throw new Error('standby.signal is missing, so it would start as a primary');
    try {
      await control.start(passedOn(place, await readStartEnvironment(directory)));
    } catch (error) {
      // The command may stop waiting before the server is up, which is not a failed start.
      if ((await postmasterPid(directory)) === null) throw error;
    }
  }
  await untilReady();
  await releasePins(directory);
}

async function isStandby(directory: DataDirectory): Promise<boolean> {
  return isStandbyOnDisk(directory, (await majorOnDisk(directory)) ?? 0);
}

/** After the reload PostgreSQL lists the pinned settings as pending again. */
export async function releasePins(directory: DataDirectory): Promise<void> {
  if (await unpinSettings(directory, 'copy')) await reloadPostmaster(directory);
}

/** Undoes a copy after a failed step: deletes its files and starts the server. Always throws. */
async function giveUp(place: CopyPlace, progress: Progress, cause: unknown): Promise<never> {
  const { directory } = place;
  const why = `the slots were not copied: ${describeError(cause)}`;
  if (progress.stoppedAtMs !== null) {
    if ((await postmasterPid(directory)) !== null) {
      // The server may still follow our stop command. The intent stays until a look has shown that the server runs.
      throw new Error(why, { cause });
    }
    for (const name of progress.placed) await removeSlot(directory, name);
    await startUnlessRunning(place).catch((error: unknown) => {
      throw new Error(`${why}; and the server does not start: ${describeError(error)}`, { cause: error });
    });
  }
  await clearStaging(directory);
  await releasePins(directory);
  if (cause instanceof CopyNotBegunError) throw cause;
  const failure = new Error(why, { cause });
  throw progress.stoppedAtMs === null ? new CopyNotBegunError(serverError('copy slots', failure)) : failure;
}

/** Nothing in a data directory is changed while a server runs on it, even if somebody else started that server. */
function whileDown(directory: DataDirectory, work: () => Promise<void>): () => Promise<void> {
  return async () => {
    const pid = await postmasterPid(directory);
    if (pid !== null)
      throw new Error(`the server is running (process ${pid}): it did not stop, or another program started it`);
    await work();
  };
}

function newProgress(): Progress {
  return { placed: new Set(), skipped: [], stoppedAtMs: null, mappings: { kind: 'unfinished' } };
}
