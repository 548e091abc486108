import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import type { Clock } from '../../../base/clock.ts';
import type { UnfinishedWork } from '../../../domain/disk.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { NewerFormatError, parseStored, stamped } from '../../../domain/stored-format.ts';
import { isProgramOutput } from '../../../postgres/control/command.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import {
  isMissing,
  nullWhenMissing,
  renameDurably,
  syncDirectory,
  writeSynced,
} from '../../../postgres/files/durable-file.ts';
import { exists } from '../../../postgres/files/exists.ts';
import type { Place } from '../../../postgres/files/place.ts';
import { privateOwnership, type ServerUser } from '../../../postgres/files/server-user.ts';
import { refuseNewerFile, removeStored } from '../../../postgres/files/stored-file.ts';
import { errorOutputOf, membersOf, spawnedWith, startedAtWallMs } from '../../../process/process-table.ts';
import { signalGroup, untilGone } from '../../../process/signals.ts';

const marker = z.object({
  work: z.enum(['bootstrap', 'clone', 'rewind']),
  /** The `stampOf` what a failure has left. Absent while the work runs, and if the agent was killed. */
  left: z.number().nullable().optional(),
  /** The `stampOf` the data when the marker was written. */
  marked: z.number().nullable().optional(),
});

/**
 * Which work on the data was begun and not finished; null = none. A mark that cannot be read counts as a rewind,
 * because the remains of a rewind are not deleted.
 */
export async function unfinishedWork(place: Place): Promise<UnfinishedWork | null> {
  const found = await readMarker(place);
  if (found?.left === undefined) return found?.work ?? null;
  // An operator has put another cluster there since the failure.
  const stamp = await stampOf(place);
  return stamp === null || stamp === found.left ? found.work : null;
}

/** Whether the directory is known to hold only the remains of a bootstrap or a copy. */
export async function holdsOnlyRemains(place: Place): Promise<boolean> {
  const found = await readMarker(place);
  const stamp = await stampOf(place);
  return found !== null && found.work !== 'rewind' && (stamp === null || stamp === found.left);
}

/** The longest time between the marker of a bootstrap and initdb's control file. */
const initdbSeconds = 60;

/**
 * Throws unless the data under a marker may be deleted. After the agent was killed, an operator may have put another
 * cluster there.
 */
export async function expectOnlyUnfinished({ place, settings }: ManagedContext): Promise<void> {
  const { directory, unfinished } = place;
  const [found, stamp] = [await readMarker(place), await stampOf(place)];
  if (found === null || stamp === null || stamp === found.left || stamp === found.marked) return;
  const isCopying =
    found.work === 'clone' || (found.work === 'bootstrap' && settings.bootstrap.method.kind !== 'initdb');
  // A backup that was never started contains no transactions of its own.
  if (isCopying && (await exists(join(directory.root, 'backup_label')))) return;
  if ((await stat(join(directory.root, 'global', 'pg_control'))).size === 0) return;
  // The upper half of a system identifier is the time of initdb in seconds.
  const createdAt = Number(BigInt(await systemIdentifierIn(directory)) >> 32n);
  const seconds = createdAt - Math.floor((await stat(unfinished)).mtimeMs / 1_000);
  if (found.work === 'bootstrap' && seconds >= 0 && seconds <= initdbSeconds) return;
  throw new Error(
    `${directory.root} contains a cluster that may not come from the interrupted ${found.work}; ` +
      `delete ${unfinished} if you have put it there, otherwise empty the directory`,
  );
}

/** Tells one cluster in the directory from another; null = there is none that could be started. */
async function stampOf({ directory: { root } }: Place): Promise<number | null> {
  if ((await stat(join(root, 'global', 'pg_control')).catch(nullWhenMissing)) === null) return null;
  const version = await stat(join(root, 'PG_VERSION')).catch(nullWhenMissing);
  return version === null ? null : Math.floor(version.mtimeMs / 1_000);
}

async function readMarker(place: Place): Promise<z.infer<typeof marker> | null> {
  const text = await readFile(place.unfinished, 'utf8').catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
  if (text === null) return null;
  try {
    return marker.parse(parseStored('unfinished', text, place.unfinished));
  } catch (error) {
    if (error instanceof NewerFormatError) throw error;
    return { work: 'rewind' };
  }
}

/** The work failed before it changed anything, so the data is unchanged. */
export class NothingChanged extends Error {
  override readonly name = 'NothingChanged';
}

/**
 * Marks the data as unfinished while `work` runs. The mark is removed after success, and after a failure that changed
 * nothing or left nothing behind. It stays after any other failure, and when the agent is killed. `pidFile` is for the
 * programs of the work.
 */
export async function asUnfinished<T>(
  place: Place,
  user: ServerUser,
  what: UnfinishedWork,
  work: (pidFile: string) => Promise<T>,
): Promise<T> {
  await mark(place, user, what);
  await writeSynced(place.program, '', privateOwnership(user));
  try {
    const result = await work(place.program);
    await unmark(place);
    return result;
  } catch (error) {
    // Programs may delete their files after a failure. What a person puts there later is not unfinished work.
    if (error instanceof NothingChanged || (await isGone(place))) await unmark(place);
    else await noteRemains(place, user).catch(() => undefined);
    throw error;
  }
}

async function noteRemains(place: Place, user: ServerUser): Promise<void> {
  const left = await stampOf(place);
  const found = await readMarker(place);
  if (found !== null) await mark(place, user, found.work, left);
}

async function isGone({ directory }: Place): Promise<boolean> {
  return (await readdir(directory.root).catch(() => ['?'])).length === 0;
}

export async function mark(place: Place, user: ServerUser, what: UnfinishedWork, left?: number | null): Promise<void> {
  await refuseNewerFile('unfinished', place.unfinished);
  // The draft always has the same name, so that one left by a crash is overwritten.
  const draft = place.unfinished + storedFiles.unfinished.endings.draft;
  const marked = await stampOf(place);
  await writeSynced(
    draft,
    `${JSON.stringify(stamped('unfinished', { work: what, left, marked }))}\n`,
    privateOwnership(user),
  );
  await renameDurably(draft, place.unfinished);
}

export async function unmark(place: Place): Promise<void> {
  await rm(place.program, { force: true });
  await removeStored('unfinished', place.unfinished);
  await syncDirectory(dirname(place.unfinished));
}

/** The longest time between the start of a process and the writing of its id. */
const sameMomentMs = 5_000;

/**
 * Ends a program that an earlier agent started and left running. It would still write to data that is being removed or
 * made again. After a restart of the host or the container the number may be another program's. Ours began when the number was
 * written, and its processes write to an agent's output file, also after their leader has exited.
 */
export async function endLeftProgram(place: Place, clock: Clock): Promise<void> {
  const group = Number((await readFile(place.program, 'utf8').catch(() => '')).trim());
  if (!Number.isInteger(group) || group <= 1) return;
  const members = membersOf(group);
  const leader = spawnedWith(group);
  if (members.length === 0) return;
  const startedAtMs = startedAtWallMs(group);
  const writtenAtMs = (await stat(place.program)).mtimeMs;
  if (startedAtMs !== null && Math.abs(startedAtMs - writtenAtMs) > sameMomentMs) return;
  const outputs = members.map(({ pid }) => errorOutputOf(pid));
  // Root may not inspect the server's user if it lacks CAP_SYS_PTRACE.
  const isOurs = outputs.some((path) => (path === null ? startedAtMs !== null : isProgramOutput(path)));
  if (!isOurs) return;
  signalGroup(leader, 'SIGKILL');
  if (!(await untilGone(members, clock, 10_000))) {
    throw new Error(`could not terminate process ${group}, which an earlier agent started on ${place.directory.root}`);
  }
}
