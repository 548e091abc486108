import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../base/errors.ts';
import { formatAddress } from '../../config/address.ts';
import { connect, type Connection } from '../../postgres/connection/client.ts';
import { conninfoOf, settingsOf } from '../../postgres/connection/conninfo.ts';
import type { Target } from '../../postgres/connection/libpq.ts';
import { consumerTimeouts } from '../../postgres/connection/liveness.ts';
import type { Statement } from '../../postgres/connection/statement.ts';
import type { Address } from '../../postgres/settings.ts';
import { serverVersion } from '../../postgres/sql/server-version.ts';
import { keepStatementsSecret } from '../../postgres/sql/upstream-conninfo.ts';
import { begin } from '../../slots/postgres/sql/alter-replication-slot.ts';
import * as sql from './postgres/subscriptions.ts';

/** A subscription, the address of its server, and the credentials to change it. */
export interface SubscriptionThere {
  readonly address: Address;
  readonly credentials: Target['credentials'];
  readonly subscription: sql.Subscription;
  /** The settings of its connection, a password included; empty = they cannot be read. */
  readonly connection: ReadonlyMap<string, string>;
}

const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 10_000 };
/** A worker that has just ended is started again after `wal_retrieve_retry_interval`, 5 s by default. */
const receivesWithinMs = 20_000;
const pollMs = 250;

/** All subscriptions of a server. Of several addresses, the first one that is not a standby counts. Throws Error. */
export async function subscriptionsAt(
  { addresses, credentials }: Target,
  signal: AbortSignal,
): Promise<readonly SubscriptionThere[]> {
  let refusal: unknown = new Error('it is a standby; specify its primary');
  for (const address of addresses) {
    const ask = <T>(database: string, statement: Statement<T>): Promise<T> =>
      inDatabase({ address: { ...address, database }, credentials }, (server) => server.run(statement, signal), signal);
    const databases = await ask(address.database, sql.subscribedDatabases()).catch((error: unknown) => {
      refusal = error;
      return null;
    });
    if (databases === null) continue;
    const found: SubscriptionThere[] = [];
    for (const database of databases) {
      for (const subscription of await ask(database, sql.subscriptionsHere())) {
        const connection = connectionOf(subscription) ?? new Map<string, string>();
        found.push({ address: { ...address, database }, credentials, subscription, connection });
      }
    }
    return found;
  }
  throw refusal;
}

/**
 * Makes a subscription read from the one of these servers that is the primary. Resolves once it receives changes again, or at
 * once if it is disabled. One that was receiving is never left with a connection that fails. Throws Error.
 */
export async function redirect(
  there: SubscriptionThere,
  servers: readonly Omit<Address, 'database'>[],
  signal: AbortSignal,
): Promise<void> {
  for (const server of servers) await checkCertificate(there, server, signal);
  const major = Math.floor((await inDatabase(there, (open) => open.run(serverVersion(), signal), signal)) / 10_000);
  const missing = Object.entries(consumerTimeouts(major)).filter(([option]) => !there.connection.has(option));
  const wanted = { ...redirection(servers), ...Object.fromEntries(missing) };
  const { enabled, receiver } = await change(there, wanted, signal);
  if (!enabled || (await receivesAgain(there, receiver, signal).catch(() => false))) return;
  if (receiver === null) throw new Error("it was redirected, but receives nothing yet; see the subscriber's log");
  const former = Object.fromEntries(Object.keys(wanted).map((name) => [name, there.connection.get(name) ?? null]));
  // The command may have been interrupted.
  await change(there, former, new AbortController().signal);
  throw new Error(
    "it received nothing after the change, so its former connection was restored; see the subscriber's log",
  );
}

/** libpq gives up at the first certificate that lacks the host's name. A standby's would otherwise be noticed only in a failover. */
async function checkCertificate(
  there: SubscriptionThere,
  server: Omit<Address, 'database'>,
  signal: AbortSignal,
): Promise<void> {
  const { connection } = there;
  if (connection.get('sslmode') !== 'verify-full' && connection.get('sslrootcert') !== 'system') return;
  if (connection.get('host')?.split(',').includes(server.host) === true) return;
  const conninfo = withSettings(connection, { ...redirection([server]), target_session_attrs: null });
  const attempt = async (open: Connection): Promise<void> => {
    for (const statement of [keepStatementsSecret(), begin(), sql.trySubscription(conninfo)])
      await open.run(statement, signal);
  };
  await inDatabase(there, attempt, signal).catch((cause: unknown) => {
    throw new Error(
      `nothing was changed, because the certificate of ${formatAddress(server)} could not be verified: ` +
        `${describeError(cause).replaceAll(/\s+/g, ' ')}; every member must be running, with a connect_address that its certificate names`,
      { cause },
    );
  });
}

/** Resolves to the subscription just before the change. */
function change(
  there: SubscriptionThere,
  wanted: Readonly<Record<string, string | null>>,
  signal: AbortSignal,
): Promise<sql.Subscription> {
  const { name } = there.subscription;
  return inDatabase(
    there,
    async (open) => {
      const before = (await subscriptionNow(open, name, signal)) ?? there.subscription;
      const { server } = before;
      const statement =
        server === null
          ? sql.setSubscriptionConnection(name, withSettings(there.connection, wanted))
          : sql.setServerOptions(server, wanted);
      await open.run(keepStatementsSecret(), signal);
      await open.run(statement, signal);
      return before;
    },
    signal,
  );
}

function receivesAgain(there: SubscriptionThere, receiver: number | null, signal: AbortSignal): Promise<boolean> {
  const { name } = there.subscription;
  return inDatabase(
    there,
    async (open) => {
      for (let waitedMs = 0; waitedMs < receivesWithinMs; waitedMs += pollMs) {
        const now = (await subscriptionNow(open, name, signal))?.receiver ?? null;
        // The former worker continues for a moment.
        if (now !== null && now !== receiver) return true;
        await delay(pollMs, undefined, { signal });
      }
      return false;
    },
    signal,
  );
}

async function subscriptionNow(
  open: Connection,
  name: string,
  signal: AbortSignal,
): Promise<sql.Subscription | undefined> {
  return (await open.run(sql.subscriptionsHere(), signal)).find((one) => one.name === name);
}

async function inDatabase<T>(
  { address, credentials }: Pick<SubscriptionThere, 'address' | 'credentials'>,
  use: (connection: Connection) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  // A change of a subscription must survive a failover of the subscriber, whatever the login does about triggers.
  const options = { ...timeouts, cluster: 'other', settings: { synchronous_commit: 'on' } } as const;
  const connection = await connect(address, credentials, options, signal);
  try {
    return await use(connection);
  } finally {
    await connection.close();
  }
}

/** The settings of a subscription's connection; undefined = they cannot be read. */
function connectionOf({ conninfo, server }: sql.Subscription): ReadonlyMap<string, string> | undefined {
  return server === null ? settingsOf(conninfo ?? '') : new Map(Object.entries(server.options));
}

/** The settings with which a connection always leads to the one of these servers that is the primary; null = to be removed. */
export function redirection(servers: readonly Omit<Address, 'database'>[]): Readonly<Record<string, string | null>> {
  const ports = servers.map(({ port }) => port);
  return {
    host: servers.map(({ host }) => host).join(','),
    port: new Set(ports).size === 1 ? String(ports[0]) : ports.join(','),
    hostaddr: null,
    target_session_attrs: 'read-write',
  };
}

/** The connection string with these settings; all others stay, in their places. */
export function withSettings(
  connection: ReadonlyMap<string, string>,
  wanted: Readonly<Record<string, string | null>>,
): string {
  const settings = new Map(connection);
  for (const [name, value] of Object.entries(wanted)) {
    if (value === null) settings.delete(name);
    else settings.set(name, value);
  }
  return conninfoOf(settings);
}
