import { join } from 'node:path';
import { type ProcessIdentity, signal } from '../../process/process-table.ts';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { writeSynced } from '../files/durable-file.ts';

/** Exists from the request for a promotion until the startup process has seen it. */
export function promoteFile({ root }: DataDirectory): string {
  return join(root, 'promote');
}

/** Does what `pg_ctl promote -W` does, without needing `bin_dir`. */
export async function signalPromotion(directory: DataDirectory, postmaster: ProcessIdentity): Promise<void> {
  await writeSynced(promoteFile(directory), '', await ownershipOf(directory));
  signal(postmaster, 'SIGUSR1');
}
