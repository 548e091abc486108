import { readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { hasCode } from '../../../base/errors.ts';
import { formatLsn, parseLsn, snapshotFileName } from '../../../domain/lsn.ts';
import { slotNamePattern } from '../../../domain/slot.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { parseStored, stamped } from '../../../domain/stored-format.ts';
import {
  encodeStartEnvironment,
  parseStartEnvironment,
  type StartEnvironment,
} from '../../../postgres/control/start-environment.ts';
import { type DataDirectory, slotDirectory } from '../../../postgres/files/data-directory.ts';
import {
  isMissing,
  makeDirectory,
  type Ownership,
  removeTree,
  renameDurably,
  syncDirectory,
  writeSynced,
} from '../../../postgres/files/durable-file.ts';
import type { PlacedSlot } from '../../../postgres/files/ledger.ts';
import { refuseNewerFile } from '../../../postgres/files/stored-file.ts';
import type { FetchedWal } from '../../../postgres/wal/copy-wal.ts';
import { forgetKeptWal } from './copy-kept-wal.ts';
import type { FetchedSlot } from './copy-source.ts';

/**
 * A folder in the data directory. Everything is written and synced there before the server is stopped. So a full disk
 * causes no restart, and only renames are left to do while the server is down. The folder also holds the intent: the
 * file that tells a later agent that this one stopped the server.
 */
const folderName = storedFiles.fileCopy.name;
const intentName = storedFiles.copyIntent.name;
const intentDraftName = intentName + storedFiles.copyIntent.endings.draft;
const environmentName = storedFiles.copyEnvironment.name;
const stateName = 'state';
const walEnding = '.wal';

const slotName = z.string().regex(slotNamePattern);
const intentFile = z.object({
  member: z.string(),
  slots: z.array(slotName),
  copies: z.array(z.object({ name: slotName, restartLsn: z.string() })),
});

/**
 * What an agent was about to do to its server. `slots`: those that are copied or removed; `copies`: the copied ones
 * with their restart positions.
 */
export type CopyIntent = z.infer<typeof intentFile>;

export function copyIntent(member: string, slots: readonly FetchedSlot[], remove: readonly string[]): CopyIntent {
  return {
    member,
    slots: [...slots.map(({ name }) => name), ...remove],
    copies: slots.map(({ name, state }) => ({ name, restartLsn: formatLsn(state.restartLsn) })),
  };
}

export function stagingOf(directory: DataDirectory): string {
  return join(directory.root, folderName);
}

/** Writes the files of the slots into the staging folder. If that fails (the disk may be full), deletes them and throws. */
export async function stage(
  directory: DataDirectory,
  slots: readonly FetchedSlot[],
  wal: readonly FetchedWal[],
  owner: Ownership,
): Promise<void> {
  const staging = stagingOf(directory);
  await refuseNewerFile('copyIntent', join(staging, intentName));
  await removeTree(staging);
  try {
    await makeDirectory(staging, owner);
    for (const { name, state, stateFile, snapshotFile } of slots) {
      await makeDirectory(join(staging, name), owner);
      await writeSynced(join(staging, name, stateName), stateFile, owner);
      await syncDirectory(join(staging, name));
      if (snapshotFile !== null)
        await writeSynced(join(staging, snapshotFileName(state.restartLsn)), snapshotFile, owner);
    }
    for (const { name, contents } of wal) await writeSynced(join(staging, `${name}${walEnding}`), contents, owner);
    await syncDirectory(staging);
    await syncDirectory(directory.root);
  } catch (error) {
    await removeTree(staging).catch(() => undefined);
    throw error;
  }
}

/** From here on, a later agent that finds the server stopped knows that this copy stopped it. */
export async function writeIntent(directory: DataDirectory, intent: CopyIntent, owner: Ownership): Promise<void> {
  const staging = stagingOf(directory);
  await writeSynced(join(staging, intentDraftName), JSON.stringify(stamped('copyIntent', intent)), owner);
  await renameDurably(join(staging, intentDraftName), join(staging, intentName));
}

/**
 * Saves the server's environment and limits for its start after the copy, perhaps by a later agent. They may contain
 * secrets, so only the owner can read the file.
 */
export async function writeStartEnvironment(
  directory: DataDirectory,
  environment: StartEnvironment,
  owner: Ownership,
): Promise<void> {
  const path = join(stagingOf(directory), environmentName);
  await writeSynced(path, encodeStartEnvironment(environment), { ...owner, fileMode: 0o600 });
}

/** Null = they are not known. */
export async function readStartEnvironment(directory: DataDirectory): Promise<StartEnvironment | null> {
  return parseStartEnvironment(await readFile(join(stagingOf(directory), environmentName), 'utf8').catch(() => ''));
}

/**
 * The intent of an earlier agent of this member; null = there is none. An intent of another member came with a base
 * backup, and is ignored.
 */
export async function readIntent(directory: DataDirectory, member: string): Promise<CopyIntent | null> {
  try {
    const path = join(stagingOf(directory), intentName);
    const intent = intentFile.parse(parseStored('copyIntent', await readFile(path, 'utf8'), path));
    return intent.member === member ? intent : null;
  } catch (error) {
    if (isMissing(error) || error instanceof SyntaxError || error instanceof z.ZodError) return null;
    throw error;
  }
}

/**
 * Which copies of the intent are in place. Those that were moved there are no longer in the staging folder. Nothing records
 * whether their mappings were finished.
 */
export async function placedSlots(directory: DataDirectory, intent: CopyIntent): Promise<readonly PlacedSlot[]> {
  const placed: PlacedSlot[] = [];
  for (const { name, restartLsn } of intent.copies) {
    const position = parseLsn(restartLsn);
    const isStaged = await exists(join(stagingOf(directory), name, stateName));
    const isThere = await exists(join(slotDirectory(directory, name), stateName));
    if (position !== undefined && !isStaged && isThere)
      placed.push({ name, restartLsn: position, mayLackMappings: true });
  }
  return placed;
}

async function exists(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null)) !== null;
}

/** Ends a copy, whether or not it succeeded. Deletes the intent first, because the other files mean nothing without it. */
export async function clearStaging(directory: DataDirectory): Promise<void> {
  const staging = stagingOf(directory);
  if (!(await exists(staging))) return;
  await refuseNewerFile('copyIntent', join(staging, intentName));
  await rm(join(staging, intentName), { force: true });
  await syncDirectory(staging);
  await forgetKeptWal(directory);
  await removeTree(staging);
  await syncDirectory(directory.root);
}

/**
 * Moves the staged snapshots to where decoding looks for them. This comes before the slots, so that no slot is ever
 * without its snapshot.
 */
export async function placeSnapshots(directory: DataDirectory): Promise<void> {
  const staging = stagingOf(directory);
  for (const name of (await readdir(staging)).filter((entry) => entry.endsWith('.snap'))) {
    await renameDurably(join(staging, name), join(directory.snapshots, name));
  }
  await syncDirectory(directory.snapshots);
}

/**
 * Moves the staged WAL into `pg_wal`, which may be on another disk. It is marked as archived, because the primary
 * archives it. Otherwise this server would archive it again after a promotion, and an archive that has the file refuses
 * it every time.
 */
export async function placeWal(directory: DataDirectory, owner: Ownership): Promise<void> {
  const staging = stagingOf(directory);
  for (const entry of (await readdir(staging)).filter((name) => name.endsWith(walEnding))) {
    const name = entry.slice(0, -walEnding.length);
    if (await exists(join(directory.wal, name))) continue;
    await writeSynced(join(directory.wal, 'archive_status', `${name}.done`), '', owner);
    // PostgreSQL deletes files with this prefix when it starts after a crash.
    const draft = join(directory.wal, storedFiles.segmentDraft.name + name);
    await rename(join(staging, entry), draft).catch(async (error: unknown) => {
      // `pg_wal` is on another disk.
      if (!hasCode(error, 'EXDEV')) throw error;
      await writeSynced(draft, await readFile(join(staging, entry)), owner);
    });
    await rename(draft, join(directory.wal, name));
  }
  await syncDirectory(join(directory.wal, 'archive_status'));
  await syncDirectory(directory.wal);
}

/** Moves a staged slot into place in one rename. Even after a crash, the server has the whole slot or none. */
export async function placeSlot(directory: DataDirectory, name: string): Promise<void> {
  const staged = join(stagingOf(directory), name);
  const place = slotDirectory(directory, name);
  if (await exists(place)) {
    // An existing slot is replaced by renaming its state file only, so that there is no moment without the slot.
    await renameDurably(join(staged, stateName), join(place, stateName));
  } else {
    await renameDurably(staged, place);
  }
}

/**
 * Removes a slot of a stopped server. If this is interrupted, PostgreSQL deletes the rest at its start, because the
 * name ends in `.tmp`.
 */
export async function removeSlot(directory: DataDirectory, name: string): Promise<void> {
  const place = slotDirectory(directory, name);
  const leaving = `${place}.tmp`;
  await removeTree(leaving);
  try {
    await renameDurably(place, leaving);
  } catch (error) {
    if (isMissing(error)) return;
    throw error;
  }
  await removeTree(leaving);
}
