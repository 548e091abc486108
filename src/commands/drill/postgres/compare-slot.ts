import { sizeText } from '../../../base/size.ts';
import type { SlotDrill } from '../../../domain/drill.ts';
import { formatLsn, type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { Decoder, TransactionDigest } from './decode-digests.ts';
import { raiseMaxWal, spillRisk, stepBytes, tooMuchOutput } from './decoding-bounds.ts';
import { compareDigests, decodeRange } from './digests.ts';
import { type TemporaryCopy, withoutConversion } from './drill-steps.ts';
import { notChecked, notUsable, replaceCopy } from './findings.ts';
import { asLimit, DrillLimit, isAboutSlot, isSameError } from './limit.ts';
import type { Reference } from './original.ts';
import type { DrillRequest } from './request.ts';

export interface SlotComparison {
  readonly slot: string;
  readonly decoder: Decoder;
  /** Whether that is not the slot's own plugin. */
  readonly isStandIn: boolean;
  /** On the promoted server. */
  readonly copy: TemporaryCopy & { readonly connection: Connection };
  readonly reference: Reference | DrillLimit;
  /** The confirmed position of the primary's slot after the standby was copied; null = it is gone. */
  readonly consumerLsn: Lsn | null;
  /** Where the promoted server's replay ended. */
  readonly end: Lsn;
  /** The first transaction after the promotion. */
  readonly test: { readonly xid: number; readonly end: Lsn };
}

/**
 * Decodes the promoted copy, and compares it with the primary's slot where both have the changes. Throws the errors of
 * the promoted server. If the primary fails, the copy is still decoded, because it may fail too. The copy takes each step
 * first, so it keeps too much output from a primary on which the role may not set `temp_file_limit`.
 */
export async function compareSlot(
  { slot, decoder, isStandIn, copy, reference: opened, consumerLsn, end, test }: SlotComparison,
  request: DrillRequest,
  signal: AbortSignal,
): Promise<SlotDrill> {
  const { maxWalBytes, onProgress } = request;
  const remedy = replaceCopy(request, slot);
  let reference = opened;
  let primaryError: unknown = null;
  const fromPrimary = async (upTo: Lsn): Promise<readonly TransactionDigest[] | null> => {
    if (reference instanceof DrillLimit) return null;
    try {
      await reference.connection.run(withoutConversion(), signal);
      return await decodeRange(reference.connection, { slot: reference.name, decoder, upTo }, signal);
    } catch (error) {
      signal.throwIfAborted();
      primaryError = error;
      reference = tooMuchOutput(error, 'the primary') ?? asLimit(error, 'the primary');
      return null;
    }
  };
  const fromCopy = async (upTo: Lsn): Promise<readonly TransactionDigest[]> => {
    try {
      return await decodeRange(copy.connection, { slot: copy.name, decoder, upTo }, signal);
    } catch (error) {
      // If the stand-in fails on the primary in the same way, the consumer's plugin may still work. What has crashed this
      // server, or has exhausted its resources, must not be tried there.
      if (!isAboutSlot(error)) throw tooMuchOutput(error, 'the throw-away server') ?? error;
      if (isStandIn && upTo <= end) await fromPrimary(upTo);
      if (!isStandIn || !isSameError(error, primaryError)) throw error;
      throw new DrillLimit(
        `test_decoding fails here as ${asLimit(primaryError, 'the primary').message}`,
        "check that the slot's consumer still works",
      );
    }
  };
  await copy.connection.run(withoutConversion(), signal);

  // A copy that is ahead of the consumer has to deliver what lies between, too.
  const due = minLsn(copy.confirmedLsn, consumerLsn ?? copy.confirmedLsn);
  const primaryLsn = opened instanceof DrillLimit ? due : opened.confirmedLsn;
  const from = maxLsn(due, primaryLsn);
  const to = minLsn(end, due + BigInt(maxWalBytes));
  // A confirmed position may lie inside a record. After the next record's end, both slots are at the same position.
  const isAligned = primaryLsn === copy.confirmedLsn || due < copy.confirmedLsn;
  const start = minLsn(to, isAligned ? from : from + 1n);
  if (!(opened instanceof DrillLimit) && primaryLsn < to)
    reference = spillRisk(opened.restartLsn, { from, to }, maxWalBytes) ?? opened;
  const step = stepBytes(maxWalBytes);
  const progress = (at: Lsn): void =>
    onProgress(`Decoding ${slot}`, { doneBytes: Number(at - due), totalBytes: Number(to - due) });
  for (const upTo of stepsOf(minLsn(due, primaryLsn), start, step)) {
    progress(due);
    await fromCopy(upTo);
    if (start < to) await fromPrimary(upTo);
  }

  const found = { slot, transactions: 0, range: { from, to }, skippedBytes: Number(end - to), plugin: decoder.plugin };
  for (const upTo of stepsOf(start, to, step)) {
    const [got, wanted] = [await fromCopy(upTo), await fromPrimary(upTo)];
    const { equal, difference } = compareDigests(wanted ?? [], wanted === null ? [] : got);
    found.transactions += equal;
    if (difference !== null) return { ...found, outcome: 'different', reason: difference, remedy };
    progress(upTo);
  }
  if (to === end && !(await fromCopy(test.end)).some(({ xid }) => xid === test.xid))
    return notUsable(slot, 'the copy skips the first transaction after the promotion', remedy);

  if (reference instanceof DrillLimit) return notChecked(slot, reference);
  if (to < end && found.transactions === 0) {
    const why = `the first ${sizeText(maxWalBytes)} of WAL after the copy's position have no transaction to compare`;
    return notChecked(slot, new DrillLimit(why, raiseMaxWal(end - due)));
  }
  if (from > end) {
    const why = `this standby has replayed up to ${formatLsn(end)}, and the consumer is already at ${formatLsn(from)}`;
    return notChecked(slot, new DrillLimit(why, 'let the standby catch up, or raise --wait above its lag'));
  }
  return { ...found, outcome: 'identical', reason: null, remedy: null };
}

/** The ends of the steps from one position to another. */
function* stepsOf(from: Lsn, to: Lsn, step: bigint): Generator<Lsn> {
  for (let at = from; at < to;) yield (at = minLsn(at + step, to));
}
