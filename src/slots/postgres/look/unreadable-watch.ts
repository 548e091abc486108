import { minLsn } from '../../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../../domain/server.ts';
import type { UnreadableFile } from '../../../domain/unreadable-file.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { newestUnreadable } from '../../../postgres/files/unreadable-files.ts';
import { bounded } from '../../../process/bounded.ts';

/** A change of owner or mode shows only in the file itself. Many files are checked less often. */
const againMs = 10_000;
const longestMs = 60_000;
const awaitedMs = 200;

/**
 * Returns a reader of what a standby's slots need and its server has no access to. Most looks get the last result, without any I/O.
 * `troubles` counts lost connections: a file that crashes the server must be found before the next advance.
 */
export function watchUnreadable(
  directory: DataDirectory,
  troubles: () => number,
): (look: ServerLook) => Promise<UnreadableFile | null> {
  let last: UnreadableFile | null = null;
  let dueAtMs = -Infinity;
  let troublesSeen = 0;
  return async ({ slots, settings }) => {
    const startedAtMs = performance.now();
    if (dueAtMs === Infinity || (startedAtMs < dueAtMs && troubles() === troublesSeen)) return last;
    troublesSeen = troubles();
    const starts = slots.flatMap((slot) => (slot.type === 'logical' ? (slot.restartLsn ?? []) : []));
    if (starts.length === 0) return null;
    dueAtMs = Infinity;
    const check = async (): Promise<void> => {
      const segmentBytes = settings.walSegmentBytes ?? defaultWalSegmentBytes;
      // An agent without access to the data directory checks nothing.
      last = await newestUnreadable(directory, starts.reduce(minLsn), segmentBytes).catch(() => last);
      dueAtMs = startedAtMs + Math.min(longestMs, Math.max(againMs, 100 * (performance.now() - startedAtMs)));
    };
    await bounded(awaitedMs, check());
    return last;
  };
}
