import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { connect } from '../../../postgres/connection/client.ts';
import { settingsOf } from '../../../postgres/connection/conninfo.ts';
import { passwordFromFile } from '../../../postgres/connection/passfile.ts';
import { readSsl } from '../../../postgres/connection/ssl-options.ts';
import { serverError } from '../../../postgres/connection/trouble.ts';
import type { Account } from '../../../postgres/files/server-user.ts';
import type { ServerError } from '../../../postgres/port.ts';
import type { Address, SslSettings } from '../../../postgres/settings.ts';
import { timeouts } from './members.ts';

/** How this host's server would log in with a `primary_conninfo`. */
export interface StreamLogin {
  readonly user: string;
  /** Null = it comes from `passfile`. */
  readonly password: string | null;
  readonly passfile: string;
  /** For PostgreSQL's slot synchronization; null = none is named. */
  readonly database: string | null;
  readonly ssl: SslSettings;
}

/** The database name under which `pg_hba.conf` and password files know a physical replication connection. */
export const replication = 'replication';

const defaultFiles: Readonly<Record<string, string>> = {
  sslrootcert: 'root.crt',
  sslcert: 'postgresql.crt',
  sslkey: 'postgresql.key',
};

/** Takes libpq's defaults from the server's account, not from the user who runs `doctor`. Throws if the login cannot be imitated. */
export function streamLoginOf(conninfo: string, account: Account, dataDir: string): StreamLogin {
  const settings = settingsOf(conninfo);
  if (settings === undefined) throw new Error('primary_conninfo cannot be parsed');
  if (settings.has('service')) throw new Error('primary_conninfo uses a service file');
  const given = (name: string): string | null => (settings.get(name) === '' ? null : (settings.get(name) ?? null));
  const home = account.home ?? '/';
  const option = (name: string): string | null => {
    const [value, file] = [given(name), defaultFiles[name]];
    if (file === undefined || value === 'system') return value;
    if (value !== null) return resolve(dataDir, value);
    const path = join(home, '.postgresql', file);
    return existsSync(path) ? path : null;
  };
  return {
    user: given('user') ?? account.name ?? 'postgres',
    password: given('password'),
    passfile: resolve(dataDir, given('passfile') ?? join(home, '.pgpass')),
    database: given('dbname'),
    ssl: readSsl(option),
  };
}

/** Logs in and disconnects. Resolves to the failure; null = the server accepted the login. */
export async function tryLogin(
  login: StreamLogin,
  address: Address,
  account: Account,
  signal: AbortSignal,
): Promise<ServerError | null> {
  const { user, ssl } = login;
  const password = login.password ?? (await passwordFor(login, address, account));
  const options = address.database === replication ? { ...timeouts, replication: 'physical' as const } : timeouts;
  try {
    await (await connect(address, { user, password, passfile: null, ssl }, options, signal)).close();
    return null;
  } catch (error) {
    return serverError('log in', error);
  }
}

export async function hasPassword(login: StreamLogin, address: Address, account: Account): Promise<boolean> {
  return (login.password ?? (await passwordFor(login, address, account))) !== null;
}

/** The server ignores a file that is missing, belongs to another user or is open to others. */
async function passwordFor(
  { passfile, user }: StreamLogin,
  address: Address,
  { uid }: Account,
): Promise<string | null> {
  try {
    return (await stat(passfile)).uid === uid ? await passwordFromFile(passfile, address, user) : null;
  } catch {
    return null;
  }
}
