import { join } from 'node:path';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { privateFolder } from '../../../postgres/control/private-folder.ts';
import { postmasterPid } from '../../../postgres/files/data-directory.ts';
import { removeTree, writeSynced } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Address } from '../../../postgres/settings.ts';
import { configOptions } from '../conf/server-conf.ts';
import { controlData } from '../data/inspect.ts';
import { isInRecovery } from '../sql/recovery-state.ts';
import { launch, type Postmaster } from './postmaster.ts';
import { stopAfterFailure, stopFast } from './stop-server.ts';
import { untilStarted } from './until-started.ts';

export interface PrivateServer {
  readonly address: Address;
  readonly connect: (signal: AbortSignal) => Promise<Connection>;
}

/**
 * Runs the server on a socket in a private folder while `use` runs, so that only slotkeeper reaches it. Nobody can take
 * an unfinished server for one that is ready. It asks for no password, because the passwords in a restored backup may
 * be unknown. When this resolves, the server is a primary and was shut down cleanly.
 */
export async function withPrivateServer(
  work: ManagedContext,
  use: (server: PrivateServer) => Promise<void>,
  signal: AbortSignal,
  more: Readonly<Record<string, string>> = {},
): Promise<void> {
  const { settings, place } = work;
  await privately(
    work,
    more,
    async (server, postmaster) => {
      await untilStarted(postmaster, server.connect, settings.clock, signal);
      await untilPrimary(server, work, signal);
      await use(server);
      await stopFast(place.directory, null, settings.clock, signal);
    },
    signal,
  );
}

/** The same for any server: `use` decides when it stops. If `use` throws, it is stopped here. `more`: additional settings. */
export async function privately(
  work: ManagedContext,
  more: Readonly<Record<string, string>>,
  use: (server: PrivateServer, postmaster: Postmaster) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const folder = await privateFolder(work);
  try {
    const hba = join(folder, 'hba');
    await writeSynced(hba, 'local all all trust\n', privateOwnership(user));
    const address = { host: folder, port: settings.address.port, database: settings.address.database };
    const options = {
      listen_addresses: '',
      unix_socket_directories: folder,
      unix_socket_permissions: '0700',
      port: String(address.port),
      hba_file: hba,
      synchronous_standby_names: '',
      ...more,
    };
    const args = Object.entries(options).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
    const postmaster = await launch(work, [...configOptions(work), ...args], place.log, signal);
    const server: PrivateServer = {
      address,
      connect: (attempt) =>
        connect(address, settings.credentials, { connectTimeoutMs: 3_000, statementTimeoutMs: 0 }, attempt),
    };
    try {
      await use(server, postmaster);
    } catch (error) {
      await stopAfterFailure(place.directory, settings.clock);
      throw error;
    }
  } finally {
    await removeTree(folder);
  }
}

/** Without a time limit, because a restored backup may have much to recover. Throws if the recovered server refuses us. */
async function untilPrimary(server: PrivateServer, work: ManagedContext, signal: AbortSignal): Promise<void> {
  const { settings, place } = work;
  for (let hasRecovered = false; ;) {
    signal.throwIfAborted();
    if ((await postmasterPid(place.directory)) === null) throw new Error('the server exited during recovery');
    const answer = await isPrimary(server, signal).catch((error: unknown) => error);
    if (answer === true) return;
    // During recovery the agent's role may not exist yet.
    if (answer instanceof ServerError && answer.trouble === 'refused') {
      if (hasRecovered) throw answer;
      hasRecovered = (await controlData(work, signal)).state === 'in production';
    }
    await pause(settings.clock, 100, signal);
  }
}

async function isPrimary(server: PrivateServer, signal: AbortSignal): Promise<boolean> {
  const connection = await server.connect(signal);
  try {
    return !(await connection.run(isInRecovery(), signal));
  } finally {
    await connection.close();
  }
}
