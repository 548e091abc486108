import { type FSWatcher, watch } from 'node:fs';
import path from 'node:path';
import type { WriteListener } from '../../../postgres/port.ts';

/**
 * Watches the files of the server in that data directory. Returns a function that ends this. Null = not possible here:
 * the directory is not readable, or the kernel has no watches left.
 */
export function listenToWrites(dataDir: string, { onWal, onSlots }: WriteListener): (() => void) | null {
  const watchers: FSWatcher[] = [];
  const once = (folder: string, heard: () => void): void => {
    // Closed at the first event, because a busy server writes thousands of times a second.
    const hear = (): void => {
      watcher.close();
      heard();
    };
    const watcher = watch(path.join(dataDir, folder), { persistent: false });
    watcher.once('change', hear).once('error', hear);
    watchers.push(watcher);
  };
  const end = (): void => {
    for (const watcher of watchers)
      watcher
        .removeAllListeners()
        .on('error', () => undefined)
        .close();
  };
  try {
    once('pg_replslot', onSlots);
    if (onWal !== null) once('pg_wal', onWal);
  } catch {
    end();
    return null;
  }
  return end;
}
