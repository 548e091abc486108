import { formatLsn, type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { twoPhaseAtIn } from '../../../postgres/files/slot-file.ts';
import { recordsBetween } from '../../../postgres/wal/wal-scan.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';
import { prepareRecord } from '../../../slots/postgres/look/two-phase.ts';
import { DrillLimit } from './limit.ts';
import type { HeldSlot } from './slot-watch.ts';
import type { Standby } from './standby-copy.ts';

/**
 * Why the comparison does not vouch for this copy of a two-phase slot; null = it does. Temporary copies lack `two_phase_at`,
 * which decides whether a prepared transaction is sent again with its commit. So a copy with another value may lose one
 * unnoticed. `onPrimary`: null = not known.
 */
export async function twoPhaseDoubt(
  { dataDir, standby, end }: { readonly dataDir: string; readonly standby: Standby; readonly end: Lsn },
  { twoPhase, file, restartLsn }: HeldSlot,
  onPrimary: Lsn | null,
  signal: AbortSignal,
): Promise<DrillLimit | null> {
  if (!twoPhase || file === null || restartLsn === null) return null;
  const here = twoPhaseAtIn(file, standby.major) ?? 0n;
  if (onPrimary === null ? here > 0n : here === onPrimary) return null;
  const wal = await walSource(dataDirectory(dataDir), Number(standby.server.settings['wal_segment_size']));
  const until = minLsn(end, maxLsn(here, onPrimary ?? end));
  for await (const { lsn } of recordsBetween(wal, { from: restartLsn, until }, prepareRecord, signal))
    return new DrillLimit(
      `the copy lacks the primary's two_phase_at, so the transaction that was prepared at ${formatLsn(lsn)} may be lost`,
      'wait until that transaction has ended and the consumer has passed it, and run the drill again',
    );
  return null;
}
