import type { Connection } from '../connection/client.ts';
import { unless } from '../connection/expected-error.ts';
import { sqlstate } from '../connection/sqlstate.ts';
import { copyToPeek, peekPublication, progressHere, publicationsHere } from '../sql/publications.ts';
import type { PublicationAccess } from './publication-watch.ts';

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
        await connection.run(copyToPeek(slot.name), signal);
        return connection
          .run(peekPublication(publication), signal)
          .then(() => false, unless(sqlstate.undefinedObject, true));
      }),
  };
}
