import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { Environment } from '../../config/environment.ts';
import { connect, NoPasswordError, type OpenConnection, type SqlAnswer } from '../../postgres/connection/client.ts';
import { sslFromEnvironment } from '../../postgres/connection/ssl-options.ts';
import type { Address, Credentials, SslSettings } from '../../postgres/settings.ts';
import { serverOf, type WhichServer } from '../members/chosen-member.ts';
import { withCluster } from '../cluster.ts';
import type { Format } from '../arguments/display-options.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { ChosenMember } from '../members/members.ts';
import { formatted } from '../terminal/table-format.ts';
import type { Cell } from '../terminal/table.ts';
import { verbatim, type Terminal } from '../terminal/terminal.ts';
import { watched } from '../terminal/watching.ts';

export interface QueryOptions extends AccessOptions, WhichServer {
  /** The SQL, or the file that it is in (`-` = standard input). */
  readonly command: string | null;
  readonly file: string | null;
  /** Null = as libpq has it: the environment, then who runs the command. */
  readonly username: string | null;
  readonly dbname: string | null;
  /** Ask for it before the server does. */
  readonly password: boolean;
  readonly format: Format;
  readonly delimiter: string;
  readonly everySeconds: number | null;
}

const connectTimeoutMs = 5_000;

/** `slotkeeper query`: runs SQL on the leader, on a member, or on one with a role. A password is never on the command line. */
export async function query(options: QueryOptions, terminal: Terminal): Promise<ExitCode> {
  const { command, file } = options;
  if ((command === null) === (file === null))
    throw new UsageError('specify the SQL with --command, or a file with --file');
  const sql = command ?? (file === '-' ? await terminal.readInput() : await readFile(file ?? '', 'utf8'));
  const askPassword = async (): Promise<string | null> => (await terminal.ask?.('Password: ', 'secret')) ?? null;
  let typed = options.password ? await askPassword() : null;
  if (options.password && typed === null)
    throw new UsageError('cannot prompt for the password without a terminal; use PGPASSWORD');

  return watched(options.everySeconds, verbatim(terminal), async (screen) => {
    const { address, ...chosen } = await withCluster(options, screen, ({ keys }) => serverOf(keys, options));
    const place = { ...address, database: options.dbname ?? terminal.env['PGDATABASE'] ?? address.database };
    const attempt = () => open(place, credentialsOf(options.username, typed, terminal.env), screen.stop);
    const connection = await attempt().catch(async (error: unknown) => {
      if (!(error instanceof Error && error.cause instanceof NoPasswordError)) throw error;
      typed = await askPassword();
      if (typed === null) throw error;
      return attempt();
    });
    try {
      await refuseOther(connection, chosen, options, screen.stop);
      for (const answer of await connection.answersTo(sql, screen.stop)) show(answer, options, screen);
    } finally {
      await connection.close();
    }
    return exitCodes.ok;
  });
}

function open(address: Address, credentials: Credentials, signal: AbortSignal): Promise<OpenConnection> {
  return connect(address, credentials, { connectTimeoutMs, statementTimeoutMs: 0, forPerson: true }, signal);
}

/** A member may have got another role since it wrote its key. */
async function refuseOther(
  connection: OpenConnection,
  { name, member }: ChosenMember,
  { role, member: named }: WhichServer,
  signal: AbortSignal,
): Promise<void> {
  if (named !== null || role === 'any') return;
  const [answer] = await connection.answersTo('SELECT pg_catalog.pg_is_in_recovery()', signal);
  const isStandby = answer?.rows[0]?.[0] === 't';
  // The leader of a standby cluster is a standby as well.
  const isExpected = role === null || role === 'leader' ? member.role !== 'primary' : role !== 'primary';
  if (isStandby !== isExpected)
    throw new Error(`${name} is a ${isStandby ? 'standby' : 'primary'} now; nothing was run`);
}

/** As libpq has it: what is not given comes from the environment, the password also from a password file. */
export function credentialsOf(username: string | null, password: string | null, env: Environment): Credentials {
  const given = (name: string): string | null => ((env[name] ?? '') === '' ? null : (env[name] ?? null));
  const usual = join(env['HOME'] ?? homedir(), '.pgpass');
  return {
    user: username ?? given('PGUSER') ?? userInfo().username,
    password: password ?? given('PGPASSWORD'),
    passfile: given('PGPASSFILE') ?? (existsSync(usual) ? usual : null),
    ssl: sslOf(env),
  };
}

function sslOf(env: Environment): SslSettings {
  try {
    return sslFromEnvironment(env);
  } catch (error) {
    throw new UsageError(describeError(error));
  }
}

function show({ command, rowCount, columns, rows }: SqlAnswer, options: QueryOptions, screen: Terminal): void {
  // To standard error: standard output may go to a file, which is for the data.
  if (columns.length === 0) {
    screen.err([command, rowCount].filter((part) => part !== null).join(' '));
    return;
  }
  const table = {
    title: null,
    columns: columns.map(({ name, type }) => ({ name, align: numbers.has(type) ? 'right' : 'left' }) as const),
    rows: rows.map((row) => row.map((text, at) => cellOf(text, columns[at]?.type ?? 0))),
  };
  for (const line of formatted(table, options.format, screen, options.delimiter)) screen.out(line);
}

/** The OIDs of int2, int4, oid, float4 and float8; int8 and numeric may be larger than what a number holds. */
const exact = new Set([21, 23, 26, 700, 701]);
const numbers = new Set([...exact, 20, 1700]);
const boolean = 16;
const documents = new Set([114, 3802]);

/** For programs in JSON's own types, where these can hold the value. */
function cellOf(text: string | null, type: number): Cell {
  if (text === null) return { text: '', value: null };
  if (type === boolean) return { text, value: text === 't' };
  if (documents.has(type)) return { text, value: JSON.parse(text) as unknown };
  const isExact = exact.has(type) || (type === 20 && Number.isSafeInteger(Number(text)));
  return { text, value: isExact && Number.isFinite(Number(text)) ? Number(text) : text };
}
