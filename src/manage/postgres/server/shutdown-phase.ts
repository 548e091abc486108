import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clusterStateIn } from '../../../postgres/files/control-data.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';

/** Whether the shutdown checkpoint has not begun, is being written, or is on disk. */
export type ShutdownPhase = 'before' | 'checkpoint' | 'done';

/** Reads the file directly, because this is polled; null = it cannot be read. */
export async function shutdownPhaseIn(directory: DataDirectory): Promise<ShutdownPhase | null> {
  try {
    const control = await readFile(join(directory.root, 'global', 'pg_control'));
    const state = clusterStateIn(control);
    if (state === 'shutting down') return 'checkpoint';
    return state === 'shut down' || state === 'shut down in recovery' ? 'done' : 'before';
  } catch {
    return null;
  }
}
