import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { ServerError } from '../../../postgres/port.ts';
import { keepStatementsSecret } from '../../../postgres/sql/upstream-conninfo.ts';
import { createOrAlterRole, grantRewind, roleExists, type RoleToMake } from '../sql/roles.ts';

/** Makes or alters the configured roles: superuser, replication, rewind, and those of `bootstrap.users`. */
export async function makeRoles(
  connection: Connection,
  settings: ManagedServerSettings,
  signal: AbortSignal,
): Promise<void> {
  await connection.run(keepStatementsSecret(), signal);
  const { credentials, replication, rewind, bootstrap } = settings;
  const superuser = { name: credentials.user, password: credentials.password, options: ['SUPERUSER'] };
  await makeRole(connection, superuser, signal);
  for (const user of bootstrap.users) await makeRole(connection, user, signal);
  if (replication !== null && replication.user !== credentials.user) {
    await makeRole(
      connection,
      { name: replication.user, password: replication.password, options: ['REPLICATION'] },
      signal,
    );
  }
  if (rewind !== null && rewind.user !== credentials.user) {
    await makeRole(connection, { name: rewind.user, password: rewind.password, options: [] }, signal);
    for (const statement of grantRewind(rewind.user)) await connection.run(statement, signal);
  }
}

async function makeRole(connection: Connection, role: RoleToMake, signal: AbortSignal): Promise<void> {
  const exists = await connection.run(roleExists(role.name), signal);
  await connection.run(createOrAlterRole(role, exists), signal).catch((error: unknown) => {
    // PostgreSQL's message may quote the refused text, which could be a password here.
    const { trouble, sqlstate } = error instanceof ServerError ? error : { trouble: 'other' as const, sqlstate: null };
    throw new ServerError(`create role ${role.name}: SQLSTATE ${sqlstate ?? 'unknown'}`, trouble, sqlstate);
  });
}
