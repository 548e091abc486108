import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { withTimeout } from '../../../base/with-timeout.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { pinSettings, unpinSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { walFileSuffix } from '../../../postgres/files/data-directory.ts';
import { giveTimelinesBack } from '../../../postgres/files/taken-timelines.ts';
import { recoveryTarget } from '../../../postgres/sql/recovery-target.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { connectLocally, connectOrBorrow, majorOf } from '../conf/own-server.ts';
import { configOptions } from '../conf/server-conf.ts';
import { readLastTerm } from '../files/term-file.ts';
import { recoveryProgress } from '../sql/promotion.ts';
import { fetchFromArchive } from '../wal/archive.ts';
import { reloadServer, signalReload } from './configure.ts';
import { launch } from './postmaster.ts';
import { stopFast } from './stop-server.ts';
import { untilStarted } from './until-started.ts';

/*
 * A primary that crashes while `archive_command` copies a file may leave a part of it in the archive. A standby ignores that
 * file. But a promotion reads the last record again, prefers the archive, and then exits with "archive file has wrong size".
 */

/** A slow archive must not delay the failover much more than it does anyway. */
const checkMs = 5_000;
/** From this version on, a reload changes `restore_command`. */
const reloadIsEnoughSince = 14;

/** Runs `promote` while `restore_command` rejects truncated files, if this standby has one of them in its own `pg_wal`. */
export async function withoutTruncatedWal(
  work: ManagedContext,
  promote: () => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { place, settings } = work;
  const command = await sparingCommand(work, withTimeout(signal, checkMs)).catch(() => null);
  signal.throwIfAborted();
  if (command === null) return promote();
  // The next start removes these pins if the agent is killed.
  const pin = (): Promise<void> => pinSettings(place.directory, 'fallback', new Map([['restore_command', command]]));
  try {
    if ((await majorOf(work)) >= reloadIsEnoughSince) {
      await reloadServer(work, signal, pin);
    } else {
      await work.alone(pin);
      await stopFast(place.directory, null, settings.clock, signal);
      await giveTimelinesBack(place.directory);
      const postmaster = await launch(work, configOptions(work), place.log, signal);
      const connect = (attempt: AbortSignal): ReturnType<typeof connectLocally> => connectLocally(work, attempt);
      for (let state = 'recovering'; state === 'recovering';)
        state = await untilStarted(postmaster, connect, settings.clock, signal);
    }
    await promote();
  } finally {
    await work.alone(() => unpinSettings(place.directory, 'fallback'));
    await signalReload(work);
  }
}

/** A `restore_command` that fails for truncated files; null = the promotion needs none. */
async function sparingCommand(work: ManagedContext, signal: AbortSignal): Promise<string | null> {
  const { directory } = work.place;
  const connection = await connectOrBorrow(work, signal);
  const ask = async () => ({
    ...(await connection.run(recoveryTarget(), signal)),
    ...(await connection.run(recoveryProgress(), signal)),
  });
  const { restoreCommand, received, replayed } = await ask().finally(() => connection.close());
  if (restoreCommand === '') return null;
  const { names } = await ownWal(directory);
  const { size: segmentBytes } = await stat(join(directory.wal, names.at(-1) ?? ''));
  const end = (received > replayed ? received : replayed) - 1n;
  // The last record may begin in the previous file. That one is usually in the archive and takes time to fetch, so it is checked
  // only if a promotion has been tried before.
  const isRetry = (await readLastTerm(directory, work.settings.member)).term !== null;
  const draft = `pg_wal/${storedFiles.archiveDraft.name}`;
  for (const lsn of isRetry ? [end, end - BigInt(segmentBytes)] : [end]) {
    const name = names.findLast((own) => own.endsWith(walFileSuffix(lsn, segmentBytes)));
    const bytes = name === undefined ? null : await fetchFromArchive(work, restoreCommand, name, draft, signal);
    if (bytes !== null && bytes.length !== segmentBytes) return wholeFilesOnly(restoreCommand, segmentBytes);
  }
  return null;
}

/** Only the name of a WAL segment has no dot. */
function wholeFilesOnly(command: string, segmentBytes: number): string {
  const quoted = `'${command.replaceAll("'", String.raw`'\''`)}'`;
  return `(eval ${quoted}) && case %f in *.*) ;; *) test $(wc -c < "%p") -eq ${segmentBytes} ;; esac`;
}
