import type { Lsn } from '../../domain/lsn.ts';
import type { Connection } from '../connection/client.ts';
import { endOfWal, skipSegment, withoutZeroedSegments } from '../sql/skip-segment.ts';

/** Skips WAL segment by segment until the end of WAL is past `beyond`; resolves to the end of WAL before that. */
export async function passPositions(
  connection: Connection,
  beyond: Lsn | null,
  signal: AbortSignal,
  onSegment?: () => void,
): Promise<Lsn> {
  const before = await connection.run(endOfWal(), signal);
  if (beyond === null || before >= beyond) return before;
  // If the server refuses this setting, skipping only takes longer.
  await connection.run(withoutZeroedSegments(), signal).catch(() => undefined);
  for (let end = before; end < beyond;) {
    signal.throwIfAborted();
    end = await connection.run(skipSegment(), signal);
    onSegment?.();
  }
  return before;
}
