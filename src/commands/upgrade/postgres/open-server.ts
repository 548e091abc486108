import { rm } from 'node:fs/promises';
import { writeClosedFile } from '../../../manage/postgres/conf/closed-file.ts';
import { connectLocally } from '../../../manage/postgres/conf/own-server.ts';
import { configOptions } from '../../../manage/postgres/conf/server-conf.ts';
import { allowStart } from '../../../manage/postgres/conf/start-permission.ts';
import { clearLeftLock } from '../../../manage/postgres/server/left-lock.ts';
import { launch } from '../../../manage/postgres/server/postmaster.ts';
import { stopFast } from '../../../manage/postgres/server/stop-server.ts';
import { untilStarted } from '../../../manage/postgres/server/until-started.ts';
import { openForWrites } from '../../../manage/postgres/server/writers.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import {
  encodeStartEnvironment,
  inheritable,
  type StartEnvironment,
} from '../../../postgres/control/start-environment.ts';
import { postmasterPid } from '../../../postgres/files/data-directory.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';
import { removeRecoverySignals } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';

/**
 * Starts a primary for all clients, with its own configuration; its agent starts later. Only for a caller that holds
 * the lead. `like`: the environment and limits of the server that it replaces, such as variables for `archive_command`;
 * null = not known.
 */
export async function openServer(
  work: ManagedContext,
  like: StartEnvironment | null,
  signal: AbortSignal,
): Promise<void> {
  const { place, settings } = work;
  await allowStart(place.directory, 'upgrade');
  if ((await postmasterPid(place.directory)) !== null) {
    // The running server may be a standby, or one that only pg_upgrade can reach.
    const isOpen = await openForWrites(work, null, signal).then(
      () => true,
      () => false,
    );
    if (isOpen) return;
    await stopFast(place.directory, null, settings.clock, signal);
  }
  await writeClosedFile(work, 'open');
  // Removes all signal files, not only our mark: if somebody has started the data, it has become a standby's.
  await removeRecoverySignals(place.directory);
  await clearLeftLock(work, signal);
  const isNoted = (await textOf(place.environment)) !== null;
  if (like !== null && !isNoted)
    await replaceFile(place.environment, encodeStartEnvironment(inheritable(like)), privateOwnership(work.user));
  try {
    const postmaster = await launch(work, configOptions(work), place.log, signal);
    await untilStarted(postmaster, (attempt) => connectLocally(work, attempt), settings.clock, signal);
  } finally {
    // A server that its agent starts gets the environment and limits of the agent.
    if (like !== null && !isNoted) await rm(place.environment, { force: true });
  }
}
