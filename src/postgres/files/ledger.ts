import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import type { Ledger } from '../../domain/local.ts';
import { remainsOf } from '../../domain/local.ts';
import type { AlterableSetting } from '../../domain/server.ts';
import { type Lsn, formatLsn, parseLsn } from '../../domain/lsn.ts';
import { NewerFormatError, parseStored, stamped } from '../../domain/stored-format.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { type DataDirectory, ownershipOf } from './data-directory.ts';
import { isMissing } from './durable-file.ts';
import { LedgerError } from '../port.ts';
import { replaceStored } from './stored-file.ts';

const lsn = z.string().transform(parseLsn).pipe(z.bigint('not a WAL position'));

const alterable = [
  'sync_replication_slots',
  'primary_slot_name',
  'synchronized_standby_slots',
  'pg_failover_slots.standby_slot_names',
  'pg_failover_slots.standby_slots_min_confirmed',
] as const satisfies readonly AlterableSetting[];

/** Fields that earlier versions did not write have a default, so that their files can still be read. */
const ledgerFile = z.object({
  member: z.string(),
  systemIdentifier: z.string(),
  feedbackSet: z.boolean(),
  settingsSet: z.array(z.enum(alterable)).default([]),
  clusterSlots: z.array(z.string()).exactOptional(),
  keyedSlots: z.array(z.string()).exactOptional(),
  loadedHba: z.object({ hash: z.string(), readAtWallMs: z.number() }).exactOptional(),
  missingSlots: z
    .array(z.tuple([z.string(), lsn]))
    .transform((entries) => new Map(entries))
    .exactOptional(),
  slots: z.array(
    z.object({
      name: z.string(),
      made: z.boolean(),
      madeForKey: z.boolean().default(false),
      decodable: z.boolean(),
      usesSnapshot: z.literal(true).exactOptional(),
      mappingsFrom: lsn.exactOptional(),
      consumedTo: lsn.exactOptional(),
      primaryTimeline: z.number().exactOptional(),
      firstRestartLsn: lsn.nullable(),
      incarnation: lsn.nullable(),
      identity: z.string().nullable().default(null),
    }),
  ),
});

/** The member and the cluster whose ledger is read. */
export type LedgerOwner = Pick<Ledger, 'member' | 'systemIdentifier'>;

export function emptyLedger({ member, systemIdentifier }: LedgerOwner): Ledger {
  return { member, systemIdentifier, slots: new Map(), feedbackSet: false, settingsSet: [] };
}

/** Empty when there is no file, or one of another cluster. Throws LedgerError when the file is damaged, or NewerFormatError. */
export async function readLedgerFile(directory: DataDirectory, owner: LedgerOwner): Promise<Ledger> {
  const path = join(directory.root, storedFiles.ledger.name);
  try {
    return ledgerOf(decodeLedger(await readFile(path, 'utf8'), path), owner);
  } catch (error) {
    if (isMissing(error)) return emptyLedger(owner);
    if (error instanceof NewerFormatError) throw error;
    throw new LedgerError(`${path} cannot be read: ${describeError(error)}`, emptyLedger(owner), { cause: error });
  }
}

/**
 * What a ledger file says about this server. A file of another member came with a base backup or a rewind. These also
 * copy the settings made by ALTER SYSTEM, so slotkeeper's changes count as its own here, too. The exception is
 * primary_slot_name, which the copying tool set for this server. They copy no slots; the file only tells which slots
 * existed, in case Consul has lost that.
 */
export function ledgerOf(file: Ledger, owner: LedgerOwner): Ledger {
  if (file.systemIdentifier !== owner.systemIdentifier) return emptyLedger(owner);
  if (file.member === owner.member) return file;
  const remains = [...file.slots].map(([name, slot]) => [name, remainsOf(slot)] as const);
  return {
    ...emptyLedger(owner),
    slots: new Map(remains.filter(([, { incarnation }]) => incarnation !== null)),
    ...(file.missingSlots === undefined ? {} : { missingSlots: file.missingSlots }),
    settingsSet: file.settingsSet.filter((name) => name !== 'primary_slot_name'),
  };
}

/**
 * Adds slots that came by file copy. Each came with its snapshot, or the primary had none either, so decoding starts
 * here as it would there.
 */
export function withPlacedSlots(ledger: Ledger, placed: readonly PlacedSlot[]): Ledger {
  const slots = new Map(ledger.slots);
  for (const { name, restartLsn, mayLackMappings, ...known } of placed) {
    const { made = false, incarnation = null } = { ...slots.get(name), ...known };
    slots.set(name, {
      made,
      decodable: true,
      ...(mayLackMappings === true ? {} : { mappingsFrom: restartLsn }),
      firstRestartLsn: restartLsn,
      incarnation,
      identity: null,
    });
  }
  return { ...ledger, slots };
}

/** Replaces the whole file, which is synced when this resolves. */
export async function writeLedgerFile(directory: DataDirectory, ledger: Ledger): Promise<void> {
  await replaceStored(
    'ledger',
    join(directory.root, storedFiles.ledger.name),
    encodeLedger(ledger),
    await ownershipOf(directory),
  );
}

export function encodeLedger(ledger: Ledger): string {
  // After a downgrade, the agent does not read slot keys, and would drop such a slot if it knew that slotkeeper made it.
  const keyed = new Set(ledger.keyedSlots);
  const slots = [...ledger.slots].map(([name, slot]) => ({
    name,
    made: slot.made && !keyed.has(name),
    ...(slot.made && keyed.has(name) ? { madeForKey: true } : {}),
    decodable: slot.decodable,
    usesSnapshot: slot.usesSnapshot,
    ...(slot.mappingsFrom === undefined ? {} : { mappingsFrom: formatLsn(slot.mappingsFrom) }),
    ...(slot.consumedTo === undefined ? {} : { consumedTo: formatLsn(slot.consumedTo) }),
    primaryTimeline: slot.primaryTimeline,
    firstRestartLsn: textOf(slot.firstRestartLsn),
    incarnation: textOf(slot.incarnation),
    identity: slot.identity,
  }));
  const missingSlots = ledger.missingSlots && [...ledger.missingSlots].map(([name, from]) => [name, formatLsn(from)]);
  return `${JSON.stringify(stamped('ledger', { ...ledger, slots, missingSlots }), null, 2)}\n`;
}

/** Throws when the text is not a ledger; the message names the first place that is wrong. */
export function decodeLedger(text: string, place: string = storedFiles.ledger.name): Ledger {
  const parsed = ledgerFile.safeParse(parseStored('ledger', text, place));
  if (!parsed.success) {
    const issue = parsed.error.issues[0];
    throw new Error(`${issue?.path.join('.') ?? '?'}: ${issue?.message ?? 'not a ledger'}`);
  }
  const slots = parsed.data.slots.map(
    ({ name, madeForKey, ...slot }) => [name, { ...slot, made: slot.made || madeForKey }] as const,
  );
  return { ...parsed.data, slots: new Map(slots) };
}

function textOf(position: Lsn | null): string | null {
  return position === null ? null : formatLsn(position);
}

/** A slot that a copy put in place, with its snapshot, for the ledger. */
export interface PlacedSlot {
  readonly name: string;
  readonly restartLsn: Lsn;
  readonly mayLackMappings?: true;
  /** As in the ledger; absent where they are not known. */
  readonly made?: boolean;
  readonly incarnation?: Lsn | null;
}
