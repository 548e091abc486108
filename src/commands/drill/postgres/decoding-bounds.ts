import { sizeText } from '../../../base/size.ts';
import type { WalRange } from '../../../domain/drill.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { exceedsTempFileLimit } from '../../../postgres/connection/expected-error.ts';
import { DrillLimit } from './limit.ts';

// Decoding writes two kinds of files on the primary, and no query tells how much disk is free there. `--max-wal` bounds both.

const megabyte = 2 ** 20;

/** For the output of one step and its sorting. The WAL does not bound these, because the output has values uncompressed. */
export function tempFileBytes(maxWalBytes: number): number {
  return 4 * maxWalBytes;
}

/** The WAL that one statement decodes. The output for narrow rows is several times larger, and still has to fit. */
export function stepBytes(maxWalBytes: number): bigint {
  return BigInt(Math.min(64 * megabyte, Math.ceil(maxWalBytes / 4)));
}

/**
 * Why the primary must not decode this range; null = it may. It reads from `restartLsn`, and spills the transactions that are
 * open into `pg_replslot`, where `temp_file_limit` does not apply.
 */
export function spillRisk(restartLsn: Lsn, { from, to }: WalRange, maxWalBytes: number): DrillLimit | null {
  if (to - restartLsn <= 2 * maxWalBytes) return null;
  return new DrillLimit(
    `the primary would decode ${sizeText(to - restartLsn)} of WAL from the slot's restart_lsn, which is more than twice --max-wal`,
    `drill again when restart_lsn has advanced, or, if the primary has the disk space, ${raiseMaxWal(from - restartLsn)}`,
  );
}

/** The limit that an error of decoding stands for, if it is about `temp_file_limit`. */
export function tooMuchOutput(error: unknown, where: string): DrillLimit | null {
  if (!exceedsTempFileLimit(error)) return null;
  return new DrillLimit(
    `on ${where}, the decoded output exceeds the limit on temporary files`,
    "drill again when the consumer has passed the large transactions, or raise --max-wal; the limit is four times that, or the primary's temp_file_limit",
  );
}

/** In a form that the option accepts. */
export function raiseMaxWal(bytes: bigint): string {
  return `raise --max-wal to ${Math.ceil(Number(bytes) / megabyte)}MB or more`;
}
