import { join } from 'node:path';
import * as z from 'zod';
import { storedFiles } from '../../../domain/stored-files.ts';
import { stamped } from '../../../domain/stored-format.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { textOf } from '../../../postgres/files/durable-file.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership, type ServerUser, serverUserOf } from '../../../postgres/files/server-user.ts';
import { existingSidePaths, sidePath } from '../../../postgres/files/side-files.ts';
import { refuseNewerFile, removeStored, replaceStored } from '../../../postgres/files/stored-file.ts';

const place = z.object({ dataDir: z.string(), binDir: z.string(), identifier: z.string() });

const schema = z.object({
  old: place,
  /** `identifier`: null = the new cluster is not ready. `isOpen`: it may have data that exists nowhere else. */
  new: place.extend({ identifier: z.string().nullable(), isOpen: z.boolean() }),
  /** Keys in Consul, with their values, that are valid for the old cluster and not for the new one. */
  keys: z.record(z.string(), z.string()),
  /** The note that was beside the old data before, from the upgrade that made this data. Null = there was none. */
  former: z.string().nullable().default(null),
});

/** What the next command needs if this one is interrupted, and what an undo needs later. Written beside the data of both clusters. */
export type UpgradeNote = Readonly<z.infer<typeof schema>>;

/** Where the note is, or would usually be. */
async function pathOf(dataDir: string): Promise<string> {
  const user = await serverUserOf(dataDir, null).catch(() => null);
  const [found] = await existingSidePaths(dataDir, storedFiles.upgrade, user);
  return found ?? dataDir + storedFiles.upgrade.name;
}

/** Null = no upgrade was begun. Throws when the file cannot be read: which of two clusters is valid must not be guessed. */
export async function readUpgradeNote(dataDir: string): Promise<UpgradeNote | null> {
  const text = await textOf(await pathOf(dataDir));
  if (text === null) return null;
  await refuseNewerFile('upgrade', await pathOf(dataDir));
  try {
    const note = schema.parse(JSON.parse(text));
    return { ...note, new: { ...note.new, isOpen: await hasOwnData(note.new) } };
  } catch (error) {
    throw new Error(`${await pathOf(dataDir)} has an invalid format`, { cause: error });
  }
}

/**
 * The note that is valid for the scope's present cluster. A note of a former cluster on the same path does not count:
 * then the data there is neither of the two that it names. `initialize`: as for `stageOf`.
 */
export async function noteOfScope(dataDir: string, initialize: string | null): Promise<UpgradeNote | null> {
  const note = await readUpgradeNote(dataDir);
  if (stageOf(note, initialize) !== 'elsewhere') return note;
  const present = await systemIdentifierIn(dataDirectory(dataDir)).catch(() => null);
  return present !== null && present === initialize ? null : note;
}

/** Whether the new cluster has been written to: an agent may have led with it. False if its data has been deleted. */
async function hasOwnData({ dataDir, isOpen }: UpgradeNote['new']): Promise<boolean> {
  const isThere = (await majorOnDisk(dataDirectory(dataDir))) !== null;
  return isThere && (isOpen || (await textOf(join(dataDir, storedFiles.term.name))) !== null);
}

/** Throws when an upgrade has led to another version than `major`. */
export async function expectMadeFor({ new: made }: UpgradeNote, major: number): Promise<void> {
  const found = await majorOnDisk(dataDirectory(made.dataDir));
  if (found === null || found === major) return;
  throw new Error(
    `the upgrade created PostgreSQL ${found} in ${made.dataDir}, not ${major}; set that directory in the agent's file, or run slotkeeper upgrade --undo`,
  );
}

/** The note that is beside that data now, for the next upgrade's `former`. */
export async function formerNote(dataDir: string): Promise<string | null> {
  return textOf(await pathOf(dataDir));
}

export async function writeUpgradeNote(note: UpgradeNote, user: ServerUser): Promise<void> {
  for (const { dataDir } of [note.new, note.old])
    await replaceStored(
      'upgrade',
      await sidePath(dataDir, storedFiles.upgrade, user),
      `${JSON.stringify(stamped('upgrade', note))}\n`,
      privateOwnership(user),
    );
}

/** Deletes the notes of an upgrade. The upgrade before it can still be undone. */
export async function forgetUpgrade({ old, new: made, former }: UpgradeNote, user: ServerUser): Promise<void> {
  await removeStored('upgrade', await pathOf(made.dataDir));
  if (former === null) await removeStored('upgrade', await pathOf(old.dataDir));
  else await replaceStored('upgrade', await pathOf(old.dataDir), former, privateOwnership(user));
}

/** How far an earlier command got. */
export type Stage =
  /** There is no trace of an upgrade. */
  | 'none'
  /** It was interrupted before the new cluster became valid: the old one still is. */
  | 'broken_off'
  /**
   * The old cluster is valid, but the new one has data that is nowhere else. An undo was interrupted, or Consul's keys
   * are from before the upgrade.
   */
  | 'turned_back'
  /** The new cluster is valid. */
  | 'changed_over'
  /** The scope belongs to neither cluster: somebody has made it again. */
  | 'elsewhere';

/** `initialize`: the system identifier that the scope has in Consul, which decides which cluster its members lead. */
export function stageOf(note: UpgradeNote | null, initialize: string | null): Stage {
  if (note === null) return 'none';
  if (initialize === note.old.identifier) return note.new.isOpen ? 'turned_back' : 'broken_off';
  return initialize !== null && initialize === note.new.identifier ? 'changed_over' : 'elsewhere';
}
