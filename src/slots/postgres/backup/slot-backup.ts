import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { formatLsn, type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { NewerFormatError, parseStored, stamped } from '../../../domain/stored-format.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { isMissing } from '../../../postgres/files/durable-file.ts';
import { checkSnapshotFile, parseSlotFile, type SlotState } from '../../../postgres/files/slot-file.ts';

export interface SavedSlot {
  readonly name: string;
  readonly state: SlotState;
  readonly stateFile: Buffer;
  /** The serialized snapshot of its restart position; null = no transaction ran there. */
  readonly snapshotFile: Buffer | null;
}

/** A slot that cannot be restored, and the position of its consumer. */
export interface UnrestorableSlot {
  readonly name: string;
  readonly position: Lsn;
  readonly why: string;
}

/** All logical slots that a primary had for consumers when the end of its WAL was at `lsn`. */
export interface SlotBackup {
  readonly systemIdentifier: string;
  readonly major: number;
  readonly lsn: Lsn;
  /** Whether the agent also writes notes into the WAL. If not, a backup lacks all slots that were made after it had begun. */
  readonly inWal: boolean;
  readonly slots: readonly SavedSlot[];
  readonly lost: readonly UnrestorableSlot[];
}

const bytes = z.base64().transform((text) => Buffer.from(text, 'base64'));
const lsn = z.string().transform(parseLsn).pipe(z.bigint('not a WAL position'));
const file = z.object({
  systemIdentifier: z.string(),
  major: z.number(),
  lsn,
  // The earliest notes lack these two fields. They may have omitted slots, so they never count as complete.
  inWal: z.boolean().default(false),
  slots: z.array(z.object({ state: bytes, snapshot: bytes.nullable() })),
  lost: z.array(z.object({ name: z.string(), position: lsn, why: z.string() })).default([]),
});

export function encodeSlotBackup({ slots, lost, ...of }: SlotBackup): string {
  return JSON.stringify({
    ...stamped('slotNotes', of),
    lsn: formatLsn(of.lsn),
    lost: lost.map((slot) => ({ ...slot, position: formatLsn(slot.position) })),
    slots: slots.map(({ stateFile, snapshotFile }) => ({
      state: stateFile.toString('base64'),
      snapshot: snapshotFile?.toString('base64') ?? null,
    })),
  });
}

/** Throws when the text is not a backup of slots, or one of its files is not whole. */
export function decodeSlotBackup(text: string, place: string = 'the last slot note in the WAL'): SlotBackup {
  const { slots, ...of } = file.parse(parseStored('slotNotes', text, place));
  return {
    ...of,
    slots: slots.map(({ state: stateFile, snapshot: snapshotFile }) => {
      const state = parseSlotFile(stateFile, of.major);
      if (snapshotFile !== null) checkSnapshotFile(snapshotFile);
      return { name: state.name, state, stateFile, snapshotFile };
    }),
  };
}

/** Null = there is none, or it cannot be read: the WAL may have a later one. Throws NewerFormatError. */
export async function readSlotBackup({ root }: DataDirectory): Promise<SlotBackup | null> {
  const path = join(root, storedFiles.slotNotes.name);
  try {
    return decodeSlotBackup(await readFile(path, 'utf8'), path);
  } catch (error) {
    if (error instanceof NewerFormatError) throw error;
    if (isMissing(error) || error instanceof Error) return null;
    throw error;
  }
}
