import { connect } from '../../../postgres/connection/client.ts';
import { keepLogin } from '../../../postgres/connection/login.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Address, Credentials } from '../../../postgres/settings.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { checkpointLocally } from './run-server.ts';

type Endpoint = Pick<Address, 'host' | 'port'>;

const limitMs = 2_000;

/**
 * Open connections survive ALTER ROLE, so only a new login shows whether the configured passwords work after a shutdown.
 * Null = none was rejected; any other failure, such as a missing pg_hba line, says nothing about a password. A standby's
 * replication login is tested at its `upstream`.
 */
export async function rejectedPassword(
  work: ManagedContext,
  upstream: Endpoint | null,
  signal: AbortSignal,
): Promise<ServerError | null> {
  const { address, connectAddress = address, credentials } = work.settings;
  const attempt = async (
    to: Address,
    role: Credentials,
    replication: false | 'physical',
  ): Promise<ServerError | null> => {
    const options = { connectTimeoutMs: limitMs, statementTimeoutMs: limitMs, replication };
    try {
      // A login of its own cannot fall back to a previous password.
      await (await connect(to, { ...role, login: keepLogin(() => role) }, options, signal)).close();
      return null;
    } catch (error) {
      return error instanceof ServerError && error.sqlstate === sqlstate.invalidPassword ? error : null;
    }
  };
  // Local connections are often trusted, so the address that the standbys use is tested as well.
  const sources =
    upstream !== null ? [upstream] : connectAddress.host === address.host ? [address] : [address, connectAddress];
  const results = await Promise.all([
    attempt(address, credentials, false),
    ...sources.map(({ host, port }) =>
      attempt({ host, port, database: 'replication' }, replicationRole(work), 'physical'),
    ),
  ]);
  return results.find((error) => error !== null) ?? null;
}

/** The checkpoint before a handover. It can take minutes, so the passwords are tested afterwards, even if it fails. */
export function checkpointForHandover(work: ManagedContext, signal: AbortSignal): Promise<void> {
  return checkpointLocally(work, signal).finally(async () => {
    const rejected = await rejectedPassword(work, null, signal);
    if (rejected !== null) throw rejected;
  });
}
