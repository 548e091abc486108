// A primary lists a lost standby as `streaming` until `wal_sender_timeout`, and a base backup as a candidate for confirming commits.
// So a standby counts as a spare only if it confirms WAL that is written right before the stop.

import { haveConfirmed, type Spares } from '../../../domain/spare-standbys.ts';
import { pause } from '../../../postgres/control/pause.ts';
import type { LocalServerSettings } from '../../../postgres/settings.ts';
import { writeRecord } from '../../../postgres/sql/write-record.ts';
import { commitSettings, confirmingStreams } from '../sql/confirming-streams.ts';
import { connectToPrimary } from './copy-source.ts';

const pollMs = 50;
/** Commits would wait this long for a slower standby. */
const confirmsWithinMs = 3_000;

/** Throws unless the primary's commits are shown not to need this standby. */
export async function requireSpares(
  settings: LocalServerSettings,
  primaryUrl: string,
  spares: Spares,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = settings;
  const primary = await connectToPrimary(primaryUrl, settings, signal);
  try {
    const { synchronousNames, walWriterDelayMs } = await primary.run(commitSettings(), signal);
    if (synchronousNames === '') return;
    const streams = confirmingStreams(await primary.run(writeRecord(), signal));
    const deadlineMs = clock.monotonicMs() + walWriterDelayMs + confirmsWithinMs;
    while (!haveConfirmed(spares, synchronousNames, await primary.run(streams, signal))) {
      if (clock.monotonicMs() >= deadlineMs)
        throw new Error(
          'the server was not stopped: commits would wait for it, because a standby that would replace it did not confirm new WAL',
        );
      await pause(clock, pollMs, signal);
    }
  } finally {
    await primary.close();
  }
}
