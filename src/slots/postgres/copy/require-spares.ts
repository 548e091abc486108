// A primary lists a lost standby as `streaming` until `wal_sender_timeout`, and a base backup as a candidate for confirming commits.
// So a standby counts as a spare only if it confirms WAL that is written right before the stop. It must do so twice in a row,
// because a consumer that confirms every ten seconds can meet one record by chance.

import type { Clock } from '../../../base/clock.ts';
import { type Spares, unconfirmedSpares } from '../../../domain/spare-standbys.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { NoSpareError, ServerError } from '../../../postgres/port.ts';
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
  const primary = await connectToPrimary(primaryUrl, settings, signal);
  try {
    await requireSparesOn(primary, settings.clock, spares, signal);
  } finally {
    await primary.close();
  }
}

export async function requireSparesOn(
  primary: Pick<Connection, 'run'>,
  clock: Clock,
  spares: Spares,
  signal: AbortSignal,
): Promise<void> {
  const { synchronousNames, walWriterDelayMs, awaitsReplay } = await primary.run(commitSettings(), signal);
  if (synchronousNames === '') return;

  /** Writes a record, and resolves to the processes of the streams that have confirmed it, once those that count are enough. */
  const confirmRecord = async (counts: (pid: number) => boolean): Promise<ReadonlySet<number>> => {
    const statement = confirmingStreams(await primary.run(writeRecord(), signal), awaitsReplay);
    const deadlineMs = clock.monotonicMs() + walWriterDelayMs + confirmsWithinMs;
    for (;;) {
      const found = await primary.run(statement, signal);
      const streams = found.map((stream) => ({ ...stream, hasConfirmed: stream.hasConfirmed && counts(stream.pid) }));
      const unconfirmed = unconfirmedSpares(spares, synchronousNames, streams);
      if (unconfirmed === null)
        return new Set(streams.filter(({ hasConfirmed }) => hasConfirmed).map(({ pid }) => pid));
      if (clock.monotonicMs() >= deadlineMs) throw refusal(unconfirmed);
      // A standby reports its replay only with its reply to further WAL, or after ten seconds.
      if (awaitsReplay) await primary.run(writeRecord(), signal);
      await pause(clock, pollMs, signal);
    }
  };

  const first = await confirmRecord(() => true);
  await confirmRecord((pid) => first.has(pid));
}

function refusal(unconfirmed: readonly string[]): NoSpareError {
  const why =
    unconfirmed.length === 0 ? 'too few other standbys stream' : `${unconfirmed.join(', ')} did not confirm new WAL`;
  return new NoSpareError(
    new ServerError(`${why}, so commits might wait for a restart of this standby`, 'other', null),
  );
}
