import { describeError } from '../../base/errors.ts';
import { connect, type Connection, NoPasswordError } from '../../postgres/connection/client.ts';
import { type LocalSocket, localSockets, socketFile } from '../../postgres/connection/local-sockets.ts';
import { sqlstate } from '../../postgres/connection/sqlstate.ts';
import { sslFromEnvironment } from '../../postgres/connection/ssl-options.ts';
import { type Account, ownerOf } from '../../postgres/files/server-user.ts';
import { ServerError } from '../../postgres/port.ts';
import type { Address, Credentials } from '../../postgres/settings.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { FoundServer } from './found.ts';
import { introduction, programFolder } from './postgres/introduction.ts';

/** The address of the server, and the user to log in as; null = found automatically. */
export interface ServerOptions {
  /** A host, or the folder of a socket. */
  readonly host: string | null;
  readonly port: number | null;
  readonly username: string | null;
}

const usualPort = 5432;
const timeouts = { connectTimeoutMs: 3_000, statementTimeoutMs: 5_000 };

/**
 * The server that the options name, or else the only one on this host. It is asked over its socket first. Throws
 * UsageError when it is not clear which server is meant. Throws ServerError or Error when the server refuses the
 * connection.
 */
export async function findServer(options: ServerOptions, terminal: Terminal): Promise<FoundServer> {
  const places = await placesOf(options);
  const tried = await inTurn(places, (place) =>
    meet(place, options, null, terminal.stop).catch((error: unknown) => error as Error),
  );
  // A connection pooler reports the port of the server behind it, and does not count.
  const servers = tried.flatMap((it) => (it instanceof Error || !isItself(it, places) ? [] : [it]));
  const refusals = tried.flatMap((it, at) => (it instanceof Error ? [{ why: it, place: places[at] }] : []));
  const [server] = servers;
  if (servers.length === 1 && server !== undefined) return server;
  if (servers.length > 1) return chosen(servers, terminal);
  const [refusal] = refusals;
  if (refusal?.place === undefined) throw new Error(nothingRuns(options));
  if (refusals.length === 1 && wantsPassword(refusal.why)) return withPassword(refusal.place, options, terminal);
  throw new Error(`${describeError(refusal.why)}${adviceFor(refusal.why)}`);
}

/**
 * The result of a login over the network. `wrong`: the password is wrong or missing. `barred`: the server refused for another
 * reason, as when pg_hba.conf admits only the other hosts. `unreachable`: it did not answer.
 */
export type LoginResult = 'accepted' | 'wrong' | 'barred' | 'unreachable';

/** Tries the login that the agent needs on other members. */
export async function logsIn(
  address: Omit<Address, 'database'>,
  { username, password }: Pick<FoundServer, 'username' | 'password'>,
  signal: AbortSignal,
): Promise<LoginResult> {
  try {
    const credentials = credentialsOf(username, password);
    await (await connect({ ...address, database: 'postgres' }, credentials, timeouts, signal)).close();
    return 'accepted';
  } catch (error) {
    const state = error instanceof ServerError ? error.sqlstate : null;
    if (state === sqlstate.invalidPassword || wantsPassword(error)) return 'wrong';
    return state === null ? 'unreachable' : 'barred';
  }
}

async function placesOf({ host, port }: ServerOptions): Promise<readonly Omit<Address, 'database'>[]> {
  if (host !== null) return [{ host, port: port ?? usualPort }];
  const all = await localSockets();
  return all
    .filter((socket) => port === null || socket.port === port)
    .map((it) => ({ host: it.folder, port: it.port }));
}

async function inTurn<T, U>(all: readonly T[], work: (one: T) => Promise<U>): Promise<readonly U[]> {
  const done: U[] = [];
  for (const one of all) done.push(await work(one));
  return done;
}

function isItself({ says, socketFolder }: FoundServer, places: readonly Omit<Address, 'database'>[]): boolean {
  return socketFolder === null || places.some(({ host, port }) => host === socketFolder && port === says.port);
}

/** Asks a server about itself: as `postgres`, or as the role that is called like the system's user who runs it. */
async function meet(
  { host, port }: Omit<Address, 'database'>,
  { username }: Pick<ServerOptions, 'username'>,
  password: string | null,
  signal: AbortSignal,
): Promise<FoundServer> {
  const socket: LocalSocket | null = host.startsWith('/') ? { folder: host, port } : null;
  const account = socket === null ? null : await ownerOf(socketFile(socket));
  const roles = username === null ? [...new Set(['postgres', account?.name ?? 'postgres'])] : [username];
  const open = (role: string): Promise<Connection> =>
    connect({ host, port, database: 'postgres' }, credentialsOf(role, password), timeouts, signal);
  const [first = 'postgres', second] = roles;
  let role = first;
  const connection = await open(first).catch((error: unknown) => {
    if (second === undefined || !isRefusal(error)) throw error;
    role = second;
    return open(second).catch(() => Promise.reject(error as Error));
  });
  try {
    const says = await connection.run(introduction(), signal);
    const binDir = await connection.run(programFolder(), signal).catch(() => null);
    const owner: Account | null = account ?? (await ownerOf(says.dataDir).catch(() => null));
    return { says, socketFolder: socket?.folder ?? null, username: role, password, binDir, account: owner };
  } finally {
    await connection.close();
  }
}

function credentialsOf(user: string, password: string | null): Credentials {
  return { user, password, passfile: null, ssl: sslFromEnvironment(process.env) };
}

/** From the environment, as for the agent and for psql, else from a person. */
async function withPassword(
  place: Omit<Address, 'database'>,
  options: ServerOptions,
  terminal: Terminal,
): Promise<FoundServer> {
  const user = options.username ?? 'postgres';
  const known = knownPassword(terminal);
  if (known !== null) return meet(place, options, known, terminal.stop);
  if (terminal.ask === undefined) {
    const how = 'set PGPASSWORD, or add "local all postgres peer" to pg_hba.conf';
    throw new Error(`the server at ${place.host}:${place.port} requires the password of ${user}: ${how}`);
  }
  for (let attempt = 1; ; attempt += 1) {
    const password = await terminal.ask(`Password of the role ${user}: `, 'secret');
    try {
      return await meet(place, options, password, terminal.stop);
    } catch (error) {
      if (attempt === 3 || !isRefusal(error)) throw error;
      terminal.err(describeError(error));
    }
  }
}

/** Null = the environment has none. */
export function knownPassword({ env }: Pick<Terminal, 'env'>): string | null {
  return [env['PATRONI_SUPERUSER_PASSWORD'], env['PGPASSWORD']].find((it) => it !== undefined && it !== '') ?? null;
}

async function chosen(servers: readonly FoundServer[], terminal: Terminal): Promise<FoundServer> {
  const lines = servers.map(({ says }) => `  ${says.port}  ${says.dataDir} (${says.role})`);
  if (terminal.ask === undefined)
    throw new UsageError(`several servers are running on this host; choose one with --port:\n${lines.join('\n')}`);
  for (const line of ['Several servers are running on this host:', ...lines]) terminal.out(line);
  for (;;) {
    const port = (await terminal.ask('Port of the server to use: ')).trim();
    const server = servers.find(({ says }) => String(says.port) === port);
    if (server !== undefined) return server;
  }
}

function nothingRuns({ port }: ServerOptions): string {
  const which =
    port === null ? 'no PostgreSQL server is running on this host' : `no server on this host has port ${port}`;
  return `${which}: start it first, or specify it with --host and --port`;
}

function wantsPassword(error: unknown): boolean {
  return error instanceof Error && (error instanceof NoPasswordError || error.cause instanceof NoPasswordError);
}

function isRefusal(error: unknown): boolean {
  const states: readonly unknown[] = [sqlstate.invalidAuthorization, sqlstate.invalidPassword];
  return error instanceof ServerError && states.includes(error.sqlstate);
}

function adviceFor(error: unknown): string {
  const isOther = isRefusal(error) && process.geteuid?.() !== 0;
  return isOther ? '; run this as root or as the user of the server, e.g. sudo slotkeeper init' : '';
}
