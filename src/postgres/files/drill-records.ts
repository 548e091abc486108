import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import { conclusiveOutcomes, type DrillRecord, type DrillRecords } from '../../domain/last-drill.ts';
import { formatLsn, parseLsn } from '../../domain/lsn.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { parseStored, stamped } from '../../domain/stored-format.ts';
import { type DataDirectory, ownershipOf } from './data-directory.ts';
import { isMissing } from './durable-file.ts';
import { replaceStored } from './stored-file.ts';

const lsn = z.string().transform(parseLsn).pipe(z.bigint());

const recordsFile = z.object({
  slots: z.array(
    z.object({
      name: z.string(),
      identity: z.string().nullable(),
      incarnation: lsn.nullable(),
      outcome: z.enum(conclusiveOutcomes),
      atWallMs: z.int().nonnegative(),
      transactions: z.int().nonnegative(),
      reason: z.string().nullable(),
      plugin: z.string().nullable(),
      maxWalBytes: z.number(),
      damagedBefore: lsn.exactOptional(),
    }),
  ),
});

function pathIn({ root }: DataDirectory): string {
  return join(root, storedFiles.drills.name);
}

/** Null = no drill has been recorded in this data directory. */
export async function readDrillRecords(directory: DataDirectory): Promise<DrillRecords | null> {
  const path = pathIn(directory);
  try {
    const parsed = recordsFile.safeParse(parseStored('drills', await readFile(path, 'utf8'), path));
    if (!parsed.success) return { kind: 'unreadable', why: `${path} is damaged` };
    return { kind: 'read', slots: new Map(parsed.data.slots.map(({ name, ...record }) => [name, record])) };
  } catch (error) {
    if (isMissing(error)) return null;
    return { kind: 'unreadable', why: error instanceof SyntaxError ? `${path} is damaged` : describeError(error) };
  }
}

/** As `readDrillRecords`, but one `stat` call is enough while the file stays the same. */
export function watchDrillRecords(directory: DataDirectory): () => Promise<DrillRecords | null> {
  let kept: { readonly stamp: string; readonly records: DrillRecords } | null = null;
  return async () => {
    // Examined before the contents: if the file is replaced in between, the next call reads it again.
    const stamp = await stat(pathIn(directory), { bigint: true }).then(
      ({ ino, ctimeNs }) => `${ino}-${ctimeNs}`,
      (error: unknown) => (isMissing(error) ? null : ''),
    );
    if (stamp === null) return null;
    if (kept?.stamp === stamp) return kept.records;
    const records = await readDrillRecords(directory);
    kept = records?.kind === 'read' && stamp !== '' ? { stamp, records } : null;
    return records;
  };
}

/** Replaces the file, which belongs to the server's user also if root writes it. Throws NewerFormatError. */
export async function writeDrillRecords(
  directory: DataDirectory,
  records: ReadonlyMap<string, DrillRecord>,
): Promise<void> {
  const slots = [...records].map(([name, record]) => ({
    name,
    ...record,
    incarnation: record.incarnation === null ? null : formatLsn(record.incarnation),
    damagedBefore: record.damagedBefore === undefined ? undefined : formatLsn(record.damagedBefore),
  }));
  const text = `${JSON.stringify(stamped('drills', { slots }), null, 2)}\n`;
  await replaceStored('drills', pathIn(directory), text, await ownershipOf(directory));
}
