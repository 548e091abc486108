import pg from 'pg';
import {
  hasLoginTriggers,
  isByLoginTrigger,
  permittedWay,
  rememberTriggerWay,
  triggerOptions,
  type TriggerWay,
  triggerWayOf,
  wayAfterRefusal,
} from './event-triggers.ts';
import type { Wire } from './handshake.ts';
import { silenceMs } from './liveness.ts';
import { keepLogin } from './login.ts';
import { NamedSocket } from './named-socket.ts';
import { negotiate } from './negotiation.ts';
import { noteOwnSession } from './own-sessions.ts';
import { passwordIn } from './passfile.ts';
import { LoginError, ServerError } from '../port.ts';
import { computeScramInline } from './scram.ts';
import { sessionOptions, transactionTimeoutSince, withoutNewerTimeouts } from './session.ts';
import type { Address, Credentials, LoginSecrets } from '../settings.ts';
import type { Statement } from './statement.ts';
import { OwnersSocket, ownerForRoot } from './owners-socket.ts';
import { sqlstate } from './sqlstate.ts';
import { givenUp, serverError } from './trouble.ts';

computeScramInline();

export interface ConnectOptions {
  readonly connectTimeoutMs: number;
  /** The server ends a statement that takes longer. */
  readonly statementTimeoutMs: number;
  /** A connection for replication commands; it takes statements without parameters only. `physical` logs in as a standby does. */
  readonly replication?: boolean | 'physical';
  /** Keeps the defaults of the server, the database and the role, and runs event triggers, because a person's SQL runs in this session. */
  readonly forPerson?: boolean;
  /** `other`: the server need not have the version of the local data. */
  readonly cluster?: 'own' | 'other';
  /** Called when somebody else ends the connection, once. */
  readonly onLost?: () => void;
  readonly known?: KnownServer;
  /** Wait for any time after the statement timeout. Some work on slots ignores it, and would go on without its client. */
  readonly mayOverrun?: boolean;
  readonly applicationName?: string;
  /** Further settings of the session; null = its default is not overridden. */
  readonly settings?: Readonly<Record<string, string | null>>;
}

/** Shared by connections that are opened often. Each field saves a round trip. */
export interface KnownServer {
  major?: number;
  /** When the server last declined TLS, by `performance.now()`. Used only where the SSL mode permits a plain connection. */
  declinedTlsAtMs?: number;
}

/** One connection that is used for one statement at a time. */
export interface Connection {
  /**
   * Runs a statement. Throws ServerError. An abort closes the connection at once; the server itself ends the statement
   * at its timeout.
   */
  run<Result>(statement: Statement<Result>, signal: AbortSignal): Promise<Result>;
  /** False once the connection can no longer be used. */
  isOpen(): boolean;
  close(): Promise<void>;
}

/** The result of a person's statement: values in PostgreSQL's text form, null = NULL. */
export interface SqlAnswer {
  /** The command, for example `UPDATE`; only of interest when there are no columns. */
  readonly command: string;
  /** Null = the command reports no row count. */
  readonly rowCount: number | null;
  /** `type`: its OID. */
  readonly columns: readonly { readonly name: string; readonly type: number }[];
  readonly rows: readonly (readonly (string | null)[])[];
}

/** A connection that can also run SQL that is not slotkeeper's own. */
export interface OpenConnection extends Connection {
  /** Runs one or more statements, in one transaction unless they say otherwise. Throws ServerError. */
  answersTo(sql: string, signal: AbortSignal): Promise<readonly SqlAnswer[]>;
}

/**
 * Connects, or throws LoginError. Unless `forPerson` is set, the session overrides the defaults of the server, the
 * database and the role (see `session.ts`), and runs no event triggers (see `event-triggers.ts`).
 */
export async function connect(
  address: Address,
  credentials: Credentials,
  options: ConnectOptions,
  signal: AbortSignal,
): Promise<OpenConnection> {
  const login = credentials.login ?? keepLogin(() => credentials);
  return login
    .attempt(address, (secrets, limit) => connectWith(secrets, address, credentials, options, limit), signal)
    .catch((error: unknown) => Promise.reject(new LoginError(serverError(connectVerb(address), error))));
}

function connectVerb({ host, port, database }: Address): string {
  return `connect to ${host}:${port}/${database}`;
}

async function connectWith(
  secrets: LoginSecrets,
  address: Address,
  credentials: Credentials,
  options: ConnectOptions,
  signal: AbortSignal,
): Promise<OpenConnection> {
  const verb = connectVerb(address);
  const announced = { major: 0 };
  try {
    // `replication` is known to pg but not to its types.
    const base: pg.ClientConfig & { replication?: string } = {
      host: address.host,
      port: address.port,
      database: address.database,
      user: secrets.user,
      password: () => passwordOf(address, secrets, credentials.passfile),
      application_name: options.applicationName ?? 'slotkeeper',
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
      connectionTimeoutMillis: options.connectTimeoutMs,
      // Not `true`: with `database`, the ordinary lines of pg_hba.conf apply, and no `replication` line is needed.
      ...(options.replication === true ? { replication: 'database' } : {}),
      ...(options.replication === 'physical' ? { replication: 'true' } : {}),
    };
    const owner = ownerForRoot(address);
    if (owner !== null) base.stream = () => new OwnersSocket(owner);
    else if (!address.host.startsWith('/')) base.stream = () => new NamedSocket();
    const { known = {} } = options;
    const host = address.certifiedName ?? address.host;
    const session =
      options.forPerson === true ? '' : sessionOptions(options.statementTimeoutMs, known.major, options.settings);
    const attempt = (forTriggers: string): Promise<Opened> => {
      const config = { ...base, options: `${forTriggers} ${session}`.trim() };
      return negotiate({ verb, host, ssl: credentials.ssl, tls: secrets.tls, known }, (transport, watch) =>
        open({ ...config, ...transport }, watch, announced, verb, signal, options),
      );
    };
    // Such a connection belongs to no database, so it runs no trigger.
    if (options.replication === 'physical') return await attempt('');
    if (options.forPerson === true) return await despiteTrigger(attempt, '');
    const way = triggerWayOf(address, secrets.user, options.cluster);
    return await avoidingTriggers(attempt, way, (next) => rememberTriggerWay(address, secrets.user, next), signal);
  } catch (error) {
    const failure = serverError(verb, error);
    if (options.known?.major !== undefined || !sessionTimeouts.includes(failure.sqlstate)) throw failure;
    // The timeout came before it could be switched off. With the server's version, the connection request can do that.
    // Only `transaction_timeout` can end a login before the version is announced.
    const major = announced.major === 0 ? transactionTimeoutSince : announced.major;
    return connectWith(secrets, address, credentials, { ...options, known: { major } }, signal);
  }
}

const sessionTimeouts: readonly (string | null)[] = [sqlstate.idleSessionTimeout, sqlstate.transactionTimeout];

/** `major`: as the server has announced it; 0 = it has not. */
type Opened = OpenConnection & { readonly major: number };

/** Logs in with these further `options` of libpq. */
type Attempt = (forTriggers: string) => Promise<Opened>;

/** Tries `way` first, and calls `remember` with the one for the next login. */
async function avoidingTriggers(
  attempt: Attempt,
  way: TriggerWay,
  remember: (way: TriggerWay) => void,
  signal: AbortSignal,
): Promise<Opened> {
  if (way === 'off') {
    return attempt(triggerOptions(way)).catch((error: unknown) => {
      const next = wayAfterRefusal(error);
      if (next === null) throw error;
      remember(next);
      return attempt(triggerOptions(next));
    });
  }
  const connection = await despiteTrigger(attempt, triggerOptions(way));
  if (way === 'rejected') return connection;
  try {
    // The server may have been upgraded since, or the right granted.
    remember(hasLoginTriggers(connection.major) ? await connection.run(permittedWay(), signal) : 'too_old');
    return connection;
  } catch (error) {
    await connection.close();
    throw error;
  }
}

/** If a login trigger fails, tries without it. If that fails, too, the trigger's own error is reported. */
function despiteTrigger(attempt: Attempt, forTriggers: string): Promise<Opened> {
  return attempt(forTriggers).catch((error: unknown) => {
    if (!isByLoginTrigger(error)) throw error;
    return attempt(triggerOptions('off')).catch(() => Promise.reject(error as Error));
  });
}

/** The server wants a password, and there is none. */
export class NoPasswordError extends Error {
  override readonly name = 'NoPasswordError';
}

function passwordOf(
  address: Address,
  { user, password, passfile: text }: LoginSecrets,
  passfile: string | null,
): string {
  if (password !== null) return password;
  if (text instanceof Error) throw text;
  const found = passwordIn(text, address, user);
  if (found !== null) return found;
  throw new NoPasswordError(
    passfile === null
      ? `the server requires a password for ${user}, but none is configured`
      : `the server requires a password for ${user}, but ${passfile} has no matching line`,
  );
}

interface ParameterStatus {
  readonly parameterName: string;
  readonly parameterValue: string;
}

/** How long the server may take to close its end. */
const closingMs = 5_000;

async function open(
  config: pg.ClientConfig & { replication?: string },
  watch: (wire: Wire) => void,
  announced: { major: number },
  verb: string,
  signal: AbortSignal,
  { onLost, known, statementTimeoutMs, mayOverrun = false }: ConnectOptions,
): Promise<Opened> {
  if (signal.aborted) throw givenUp(verb);
  const client = new pg.Client(config);
  watch(client.connection);
  client.connection.once('backendKeyData', ({ processID }: { readonly processID: number }) =>
    client.once('end', noteOwnSession(processID)),
  );
  client.connection.on('parameterStatus', ({ parameterName, parameterValue }: ParameterStatus) => {
    if (parameterName === 'server_version') announced.major = Number.parseInt(parameterValue, 10);
  });
  let open = true;
  let isConnected = false;
  /** The server's message when it closed an idle connection. The next statement would only learn that the connection is gone. */
  let lastWords: Error | null = null;
  const lost = (): void => {
    if (open && isConnected) onLost?.();
    open = false;
  };
  // Without a listener an error between two statements would end the process.
  client.on('error', (error: Error) => {
    lastWords = error;
    lost();
  });
  client.on('end', lost);
  const failureOf = (doing: string, error: unknown): ServerError => {
    const failure = serverError(doing, error);
    const isDeaf = failure.sqlstate === null && failure.trouble !== 'timeout';
    return isDeaf && lastWords !== null ? serverError(doing, lastWords) : failure;
  };
  const close = async (): Promise<void> => {
    open = false;
    // This also ends a query whose answer is still awaited.
    const ended = client.end().catch(() => undefined);
    const silence = setTimeout(() => client.connection.stream.destroy(), closingMs).unref();
    await ended;
    clearTimeout(silence);
  };
  // TCP keepalive does not cover a statement that was sent to a host that is already silent.
  const limitMs = mayOverrun || statementTimeoutMs === 0 ? null : statementTimeoutMs + silenceMs;
  try {
    await abortable(verb, client.connect(), signal, close);
    // A physical replication connection accepts no SQL.
    if (config.replication !== 'true' && known?.major === undefined)
      await abortable(verb, client.query(withoutNewerTimeouts().text), signal, close, silenceMs);
    isConnected = true;
  } catch (error) {
    void close();
    throw failureOf(verb, error);
  }
  const asked = async <T>(doing: string, work: () => Promise<T>, asking: AbortSignal): Promise<T> => {
    if (asking.aborted) throw givenUp(doing);
    try {
      return await abortable(doing, work(), asking, close, limitMs);
    } catch (error) {
      const failure = failureOf(doing, error);
      // Without a SQLSTATE, the connection has failed, or the answer could not be understood.
      if (failure.sqlstate === null || failure.trouble === 'stopping') void close();
      throw failure;
    }
  };
  return {
    major: announced.major,
    run: ({ verb: doing, text, values, prepareAs, read }, asking) => {
      const query = {
        text,
        ...(values.length === 0 ? {} : { values: [...values] }),
        ...(prepareAs === undefined ? {} : { name: prepareAs }),
      };
      return asked(doing, async () => read((await client.query<pg.QueryResultRow>(query)).rows), asking);
    },
    answersTo: (text, asking) => asked('run the SQL', () => sqlAnswers(client, text), asking),
    isOpen: () => open,
    close,
  };
}

async function sqlAnswers(client: pg.Client, text: string): Promise<readonly SqlAnswer[]> {
  const types = { getTypeParser: () => (value: string) => value } as unknown as pg.CustomTypesConfig;
  // For several statements `pg` returns a list, which its types do not declare.
  const given: unknown = await client.query<(string | null)[]>({ text, rowMode: 'array', types });
  return ([given].flat() as pg.QueryArrayResult<(string | null)[]>[]).map(({ command, rowCount, fields, rows }) => ({
    ...{ command, rowCount, rows },
    columns: fields.map(({ name, dataTypeID }) => ({ name, type: dataTypeID })),
  }));
}

/** Rejects as soon as the signal is aborted or the time is up, and then calls `end`, because nobody awaits the work any more. */
async function abortable<T>(
  verb: string,
  work: Promise<T>,
  signal: AbortSignal,
  end: () => Promise<void>,
  limitMs: number | null = null,
): Promise<T> {
  return new Promise<T>((resolve, reject: (error: ServerError | Error) => void) => {
    const onAbort = (): void => {
      reject(givenUp(verb));
      void end();
    };
    signal.addEventListener('abort', onAbort, { once: true });
    const limit = limitMs === null ? undefined : setTimeout(onAbort, limitMs).unref();
    work
      .then(resolve, (error: unknown) => reject(serverError(verb, error)))
      .finally(() => {
        clearTimeout(limit);
        signal.removeEventListener('abort', onAbort);
      });
  });
}
