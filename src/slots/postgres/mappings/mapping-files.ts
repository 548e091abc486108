import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { hasReached, type Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, namesIn } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { mappingPosition } from '../../../postgres/files/unreadable-files.ts';
import { bounded } from '../../../process/bounded.ts';

export interface MappingChange {
  /** The newest position whose file is known to have been removed or overwritten; null = none. */
  readonly harmed: Lsn | null;
}

const everyMs = 15_000;
const awaitedMs = 200;

/**
 * Returns a function that tells how the rewrite mappings have changed since its last answer; null = they have not. The first answer
 * is a change. Replay only appends to these files, and a restartpoint removes only those that no slot needs.
 */
export function watchMappingFiles({ mappings }: DataDirectory, clock: Clock): () => Promise<MappingChange | null> {
  let known: ReadonlyMap<string, Stats | null> = new Map();
  let dueAtMs = -Infinity;
  let change: MappingChange | null = null;
  const compare = async (): Promise<void> => {
    const files = new Map<string, Stats | null>();
    // The folder's own time shows a file that has come and gone.
    for (const name of ['.', ...(await namesIn(mappings))])
      files.set(name, await stat(join(mappings, name)).catch(nullWhenMissing));
    for (const name of new Set([...known.keys(), ...files.keys()])) {
      const [was, now] = [known.get(name), files.get(name)];
      if (was?.mtimeMs === now?.mtimeMs) continue;
      const position = was == null || (now?.size ?? 0) > was.size ? null : (mappingPosition(name) ?? null);
      const harmed = change?.harmed ?? null;
      change = { harmed: position !== null && !hasReached(harmed, position) ? position : harmed };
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
    const found = change;
    change = null;
    return found;
  };
}
