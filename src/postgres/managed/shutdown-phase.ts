import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import type { DataDirectory } from '../data-directory.ts';

/** Whether the shutdown checkpoint has not begun, is being written, or is on disk. */
export type ShutdownPhase = 'before' | 'checkpoint' | 'done';

/** In `pg_control`, the cluster state follows the system identifier and two version numbers. */
const stateOffset = 16;
const states = { shutDown: 1, shutDownInRecovery: 2, shuttingDown: 3 };

/** Reads the file directly, because this is polled; null = it cannot be read. */
export async function shutdownPhaseIn(directory: DataDirectory): Promise<ShutdownPhase | null> {
  try {
    const control = await readFile(join(directory.root, 'global', 'pg_control'));
    const state = endianness() === 'LE' ? control.readUInt32LE(stateOffset) : control.readUInt32BE(stateOffset);
    if (state === states.shuttingDown) return 'checkpoint';
    return state === states.shutDown || state === states.shutDownInRecovery ? 'done' : 'before';
  } catch {
    return null;
  }
}
