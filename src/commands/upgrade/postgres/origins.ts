import { type PrivateServer, withPrivateServer } from '../../../manage/postgres/server/private-server.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inDatabase } from './in-database.ts';
import { quietAndNew } from './new-cluster.ts';
import { advanceOrigin, createOrigin, type ReplicationOrigin, replicationOrigins } from './replication-origins.ts';

/** Read from a server that no client can reach, so that the positions match the data. */
export function originsOf(
  old: ManagedContext,
  { address }: Pick<PrivateServer, 'address'>,
  signal: AbortSignal,
): Promise<readonly ReplicationOrigin[]> {
  return inDatabase(
    old,
    address,
    address.database,
    (connection) => connection.run(replicationOrigins(), signal),
    signal,
  );
}

/** Recreates origins in the new cluster. pg_upgrade omits them, and their tools would apply changes a second time. */
export async function carryOrigins(
  target: ManagedContext,
  origins: readonly ReplicationOrigin[],
  signal: AbortSignal,
): Promise<void> {
  if (origins.length === 0) return;
  const create = async (connection: Connection): Promise<void> => {
    for (const origin of origins) {
      await connection.run(createOrigin(origin), signal);
      if (origin.remoteLsn !== null) await connection.run(advanceOrigin(origin.name, origin.remoteLsn), signal);
    }
  };
  const use = ({ address }: PrivateServer): Promise<void> =>
    inDatabase(target, address, address.database, create, signal);
  await withPrivateServer(target, use, signal, { ...quietAndNew, default_transaction_read_only: 'off' });
}
