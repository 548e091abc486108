import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { bounded } from '../../process/bounded.ts';
import { type DataDirectory, namesIn } from '../files/data-directory.ts';
import { nullWhenMissing } from '../files/durable-file.ts';
import { mappingPosition } from '../files/unreadable-files.ts';

const everyMs = 15_000;
const awaitedMs = 200;

/**
 * Returns a function that tells the newest position whose rewrite mapping has been removed or overwritten since its last answer;
 * null = none. Replay only appends to these files, and a restartpoint removes only those that no slot needs.
 */
export function watchMappingFiles({ mappings }: DataDirectory, clock: Clock): () => Promise<Lsn | null> {
  let known: ReadonlyMap<string, Stats | null> = new Map();
  let dueAtMs = -Infinity;
  let harmed: Lsn | null = null;
  const compare = async (): Promise<void> => {
    const files = new Map<string, Stats | null>();
    for (const name of await namesIn(mappings))
      files.set(name, await stat(join(mappings, name)).catch(nullWhenMissing));
    for (const [name, was] of known) {
      const now = files.get(name) ?? null;
      if (was === null || (now !== null && (now.size > was.size || now.mtimeMs === was.mtimeMs))) continue;
      const position = mappingPosition(name) ?? 0n;
      if (position > (harmed ?? 0n)) harmed = position;
    }
    known = files;
  };
  return async () => {
    if (clock.monotonicMs() >= dueAtMs) {
      dueAtMs = Infinity;
      await bounded(
        awaitedMs,
        compare().finally(() => (dueAtMs = clock.monotonicMs() + everyMs)),
      );
    }
    const found = harmed;
    harmed = null;
    return found;
  };
}
