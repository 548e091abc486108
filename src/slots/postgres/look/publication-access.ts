import type { Connection } from '../../../postgres/connection/client.ts';
import { unless, unlessTooMuchOutput } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { copyToPeek, peekPublication, progressHere, publicationsHere } from '../../../postgres/sql/publications.ts';
import { limitPeeks } from '../../../postgres/sql/temp-files.ts';
import type { PublicationAccess } from './publication-watch.ts';

// Decoding spills open transactions to the primary's disk, where `temp_file_limit` does not apply. So its WAL is bounded, too.

/** From `restart_lsn` to the confirmed position. */
const mostReplayedBytes = 64n * 1024n * 1024n;
/** After the confirmed position. */
const limitedPeekBytes = 32n * 1024n * 1024n;
/** The same without a limit on the output, which can be a hundred times larger. */
const unlimitedPeekBytes = 256n * 1024n;

/**
 * Each question gets a new connection. An idle one would keep others from dropping the database, and pgoutput's caches are not
 * safe to use again after an error.
 */
export function publicationAccess(
  connect: (database: string, signal: AbortSignal) => Promise<Connection>,
): Omit<PublicationAccess, 'clock'> {
  const within = async <Result>(
    database: string,
    signal: AbortSignal,
    work: (connection: Connection) => Promise<Result>,
  ): Promise<Result> => {
    const connection = await connect(database, signal);
    try {
      return await work(connection);
    } finally {
      await connection.close();
    }
  };
  return {
    list: (database, signal) =>
      within(database, signal, async (connection) => {
        const existing = await connection.run(publicationsHere(), signal);
        return { existing, ...(await connection.run(progressHere(), signal)) };
      }),
    isTooNew: (slot, publication, signal) =>
      within(slot.database, signal, async (connection) => {
        const from = slot.confirmedFlushLsn ?? 0n;
        if (from - (slot.restartLsn ?? from) > mostReplayedBytes)
          throw new Error('the check would decode too much WAL');
        const peekBytes = await connection
          .run(limitPeeks(), signal)
          .then(() => limitedPeekBytes, unless(sqlstate.insufficientPrivilege, unlimitedPeekBytes));
        await connection.run(copyToPeek(slot.name), signal);
        return (
          connection
            .run(peekPublication(publication, from + peekBytes), signal)
            .then(() => false, unless(sqlstate.undefinedObject, true))
            // There was output, so pgoutput has found the publication.
            .catch(unlessTooMuchOutput(false))
        );
      }),
  };
}
