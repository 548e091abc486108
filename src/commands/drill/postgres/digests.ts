import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { slotSpan } from '../../../slots/postgres/sql/slot-span.ts';
import { decodeDigests, type Decoder, type TransactionDigest } from './decode-digests.ts';

/** Session settings that change what a plugin prints or how much of it goes to disk, beyond those that every session fixes. */
export const decodingSettings = { lc_monetary: 'C', quote_all_identifiers: 'off', work_mem: '4MB' } as const;

/**
 * Decodes a slot from its confirmed position to the first record that ends at or after `upTo`. This consumes the changes,
 * so pass a temporary copy. The connection is to the slot's database, with `decodingSettings`. Throws ServerError.
 */
export async function decodeRange(
  connection: Connection,
  { slot, decoder, upTo }: { readonly slot: string; readonly decoder: Decoder; readonly upTo: Lsn },
  signal: AbortSignal,
): Promise<readonly TransactionDigest[]> {
  // Some releases would move a slot back that is already past that position.
  const span = await connection.run(slotSpan(slot), signal);
  if (span !== null && span.confirmed >= upTo) return [];
  return connection.run(decodeDigests(slot, decoder, upTo), signal);
}

export interface Comparison {
  /** How many transactions are equal before the first difference. */
  readonly equal: number;
  /** The first difference, without row data; null = there is none. */
  readonly difference: string | null;
}

/** Compares what the primary's slot and its copy have delivered for the same range. */
export function compareDigests(original: readonly TransactionDigest[], copy: readonly TransactionDigest[]): Comparison {
  for (let equal = 0; ; equal += 1) {
    const [wanted, got] = [original[equal], copy[equal]];
    if (wanted === undefined && got === undefined) return { equal, difference: null };
    const difference = differenceOf(wanted, got);
    if (difference !== null) return { equal, difference };
  }
}

function differenceOf(wanted: TransactionDigest | undefined, got: TransactionDigest | undefined): string | null {
  if (wanted !== undefined && (got === undefined || wanted.lsn < got.lsn))
    return `the copy skips ${named(wanted)}, which has ${changesOf(wanted)}`;
  if (got === undefined) return null;
  if (wanted?.lsn !== got.lsn) return `the copy delivers ${named(got)}, and the primary's slot does not`;
  if (wanted.changes !== got.changes)
    return `${named(wanted)} has ${changesOf(wanted)} on the primary, but ${got.changes} in the copy`;
  return wanted.digest === got.digest ? null : `${named(wanted)} has other columns or values in the copy`;
}

function named({ xid, lsn }: TransactionDigest): string {
  return `${xid === 0 ? 'the message' : `transaction ${xid}`} at ${formatLsn(lsn)}`;
}

function changesOf({ changes }: TransactionDigest): string {
  return changes === 1 ? '1 change' : `${changes} changes`;
}
