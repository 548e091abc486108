import { connect, type Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import type { Address } from '../../../postgres/settings.ts';

/** Runs `ask` on a connection to one database of the server at `address`, without a time limit. Temporary slots end with the connection. */
export async function inDatabase<T>(
  { settings }: Pick<ManagedContext, 'settings'>,
  address: Address,
  database: string,
  ask: (connection: Connection) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const options = { connectTimeoutMs: settings.timeouts.connectMs, statementTimeoutMs: 0 };
  const connection = await connect({ ...address, database }, settings.credentials, options, signal);
  try {
    return await ask(connection);
  } finally {
    await connection.close();
  }
}
