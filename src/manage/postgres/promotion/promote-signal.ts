import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clusterStateIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, ownershipOf, runningPostmaster } from '../../../postgres/files/data-directory.ts';
import { writeSynced } from '../../../postgres/files/durable-file.ts';
import type { ProcessIdentity } from '../../../process/process-table.ts';
import { signal } from '../../../process/signals.ts';

/** Exists from the request for a promotion until the startup process has seen it. */
export function promoteFile({ root }: DataDirectory): string {
  return join(root, 'promote');
}

/** Asks the standby on the directory to promote. Not by `pg_ctl`, which signals whatever `postmaster.pid` names. */
export async function requestPromotion(directory: DataDirectory, abort: AbortSignal): Promise<void> {
  const postmaster = await runningPostmaster(directory);
  if (postmaster === null) throw new Error('the server is not running');
  const state = clusterStateIn(await readFile(join(directory.root, 'global', 'pg_control')));
  if (state !== 'in archive recovery') throw new Error('the server is not in standby mode');
  abort.throwIfAborted();
  await signalPromotion(directory, postmaster);
}

/** Does what `pg_ctl promote -W` does. */
export async function signalPromotion(directory: DataDirectory, postmaster: ProcessIdentity): Promise<void> {
  await writeSynced(promoteFile(directory), '', await ownershipOf(directory));
  signal(postmaster, 'SIGUSR1');
}
