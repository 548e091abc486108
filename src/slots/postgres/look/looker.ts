import type { Glance } from '../../../domain/server.ts';
import { majorOf, oldestMajor, versionText } from '../../../domain/version.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { ServerError } from '../../../postgres/port.ts';
import { glance } from '../../../postgres/sql/glance.ts';
import { look, type LookRow } from '../../../postgres/sql/look.ts';
import { serverVersion } from '../../../postgres/sql/server-version.ts';

/** Queries the server repeatedly on a connection of its own, which is replaced when it breaks. */
export interface Looker {
  readonly look: (signal: AbortSignal) => Promise<LookRow>;
  readonly glance: (signal: AbortSignal) => Promise<Glance>;
  readonly close: () => Promise<void>;
}

interface Open {
  readonly connection: Connection;
  readonly statement: Statement<LookRow>;
}

export function createLooker(connect: (signal: AbortSignal) => Promise<Connection>): Looker {
  let current: Open | null = null;

  const reconnect = async (signal: AbortSignal): Promise<Open> => {
    const connection = await connect(signal);
    try {
      // A connection ends with its server, so the version cannot change during a connection.
      const versionNum = await connection.run(serverVersion(), signal);
      if (majorOf(versionNum) < oldestMajor) {
        const what = `this server is PostgreSQL ${versionText(versionNum)}; slotkeeper needs ${oldestMajor} or later`;
        throw new ServerError(what, 'refused', null);
      }
      return { connection, statement: look(versionNum) };
    } catch (error) {
      await connection.close();
      throw error;
    }
  };

  const opened = async (signal: AbortSignal): Promise<Open> => {
    current = current?.connection.isOpen() === true ? current : await reconnect(signal);
    return current;
  };

  return {
    look: async (signal) => {
      const { connection, statement } = await opened(signal);
      return connection.run(statement, signal);
    },
    glance: async (signal) => (await opened(signal)).connection.run(glance(), signal),
    close: async () => {
      await current?.connection.close();
      current = null;
    },
  };
}
