import { type ConnectOptions, type Connection, connect } from '../connection/client.ts';
import { dataDirectory, hasLockFile } from '../files/data-directory.ts';
import { ServerError } from '../port.ts';
import { findServer } from '../files/server-processes.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { majorOnDisk } from '../files/recovery-signal.ts';
import type { ManagedServerSettings } from '../managed-settings.ts';

/** A connection of the agent itself to the server. */
export function connectLocally(
  { settings }: Pick<ManagedContext, 'settings'>,
  signal: AbortSignal,
  options: Partial<ConnectOptions> = {},
): Promise<Connection> {
  const { address, credentials, timeouts } = settings;
  const usual = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  return connect(address, credentials, { ...usual, ...options }, signal);
}

/**
 * Throws when the server that answers does not run on the data directory. The configuration may be wrong, or date from
 * before an upgrade. The agent would lead with that server, and could not stop it.
 */
export async function refuseOtherServer({
  address,
  credentials,
  dataDir,
  timeouts,
}: Pick<ManagedServerSettings, 'address' | 'credentials' | 'dataDir' | 'timeouts'>): Promise<void> {
  const isInUse = async (): Promise<boolean> =>
    (await findServer(dataDir)).postmaster !== null || hasLockFile(dataDirectory(dataDir));
  if (await isInUse()) return;
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  const connection = await connect(address, credentials, options, new AbortController().signal).catch(() => null);
  if (connection === null) return;
  await connection.close();
  // The server may have been started in between.
  if (await isInUse()) return;
  throw new Error(
    `the server on port ${address.port} does not use ${dataDir}; correct postgresql.data_dir, or stop the other server`,
  );
}

/** Throws ServerError when the directory holds no data. */
export async function majorOf(work: ManagedContext): Promise<number> {
  const major = await majorOnDisk(work.place.directory);
  if (major !== null) return major;
  throw new ServerError(`${work.place.directory.root} is not a PostgreSQL data directory`, 'other', null);
}
