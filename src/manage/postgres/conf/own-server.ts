import { hiddenServerFix } from '../../../domain/hidden-server.ts';
import { connect, type Connection, type ConnectOptions } from '../../../postgres/connection/client.ts';
import { whyNotInstalled } from '../../../postgres/control/program.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { dataDirectory, hasLockFile } from '../../../postgres/files/data-directory.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { findServer, uncertaintyOf } from '../../../postgres/files/server-processes.ts';
import type { ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { ServerError } from '../../../postgres/port.ts';
import { hasProc, isOwnTable, sharesMounts } from '../../../process/process-table.ts';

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

/** As `connectLocally`, but a refused login yields the session of the polls, with its statement timeout. */
export async function connectOrBorrow(
  work: ManagedContext,
  signal: AbortSignal,
  options: Partial<ConnectOptions> = {},
): Promise<Connection> {
  return connectLocally(work, signal, options).catch(work.session?.borrow);
}

/**
 * Throws when a server runs that the agent would lead with, and could not stop. Its processes may not be visible. Or it
 * runs on another data directory, because the configuration is wrong or dates from before an upgrade.
 */
export async function refuseOtherServer({
  address,
  credentials,
  dataDir,
  timeouts,
}: Pick<ManagedServerSettings, 'address' | 'credentials' | 'dataDir' | 'timeouts'>): Promise<void> {
  if (hasProc && !isOwnTable)
    throw new Error('/proc is missing or belongs to another PID namespace, so no process is visible; mount it again');
  const isVisible = async (): Promise<boolean> => {
    const found = await findServer(dataDir);
    if (found.isHidden) throw new Error(uncertaintyOf(found, dataDir));
    return found.postmaster !== null;
  };
  if (await isVisible()) return;
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  const connection = await connect(address, credentials, options, new AbortController().signal).catch(() => null);
  if (connection === null) return;
  await connection.close();
  // The server may have been started in between.
  if (await isVisible()) return;
  const advice = `correct postgresql.data_dir, or stop the other server`;
  throw new Error(
    (await hasLockFile(dataDirectory(dataDir)))
      ? `the server on port ${address.port} does not use ${dataDir}, or its processes are not visible; ${advice}, or ${hiddenServerFix}`
      : `the server on port ${address.port} does not use ${dataDir}; ${advice}`,
  );
}

/** Throws when the agent could never start a server, as in a container without PostgreSQL. */
export async function refuseWithoutPrograms({
  dataDir,
  binDir,
  binNames,
}: Pick<ManagedServerSettings, 'dataDir' | 'binDir' | 'binNames'>): Promise<void> {
  const missing = whyNotInstalled({ binDir, binNames }, 'postgres');
  if (missing === null) return;
  // A server on this host still needs its lease, also while its package is being replaced.
  const { postmaster } = await findServer(dataDir);
  if (postmaster !== null && sharesMounts(postmaster.pid)) return;
  throw new Error(
    `ha: manage needs PostgreSQL's programs, but ${missing}; correct that setting, or run the agent where PostgreSQL is installed`,
  );
}

/** Throws ServerError when the directory holds no data. */
export async function majorOf(work: ManagedContext): Promise<number> {
  const major = await majorOnDisk(work.place.directory);
  if (major !== null) return major;
  throw new ServerError(`${work.place.directory.root} is not a PostgreSQL data directory`, 'other', null);
}
