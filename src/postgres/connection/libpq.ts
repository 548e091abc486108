import { readFile, stat } from 'node:fs/promises';
import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import { hasPassword, settingsOf } from './conninfo.ts';
import type { Address, Credentials } from '../settings.ts';
import { readSsl, sslVariables } from './ssl-options.ts';

/** The address and the user that psql would use. Each of several hosts has an address of its own. */
export interface Target {
  readonly addresses: readonly Address[];
  readonly credentials: Credentials;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** The settings that libpq takes from the environment if neither the string nor the service has them. */
const variables: Readonly<Record<string, string>> = {
  host: 'PGHOST',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  service: 'PGSERVICE',
  ...sslVariables,
};

/**
 * Completes a connection string, a URL, or the name of a service, as libpq does for psql. Without a database it is `postgres`. Throws
 * an Error that says what is wrong, also for a password in it: everybody on the host can read a command line.
 */
export async function targetOf(text: string, env: Environment): Promise<Target> {
  if (hasPassword(text))
    throw new Error('a password on the command line is visible to all users of this host; use ~/.pgpass or PGPASSWORD');
  const isService = /^[^=\s/]+$/.test(text);
  const given = isService ? new Map([['service', text]]) : settingsOf(text);
  // The text is not shown, because it may contain a password.
  if (given === undefined) throw new Error('expected a connection string or a service name');
  const fromEnvironment = new Map(
    Object.entries(variables).flatMap(([name, variable]) => {
      const value = env[variable] ?? '';
      return value === '' ? [] : [[name, value] as const];
    }),
  );
  const service = given.get('service') ?? fromEnvironment.get('service');
  const ofService = service === undefined ? [] : await readService(service, env);
  return complete(new Map([...fromEnvironment, ...ofService, ...given]));
}

async function complete(settings: ReadonlyMap<string, string>): Promise<Target> {
  const setting = (name: string): string | null => settings.get(name) ?? null;
  const servers = serversIn(settings);
  if (servers.some(({ port }) => Number.isNaN(port)))
    throw new Error(`invalid port ${JSON.stringify(setting('port'))}`);
  const names = settings.has('hostaddr') ? setting('host')?.split(',') : undefined;
  const usualPassfile = join(homedir(), '.pgpass');
  const hasPassfile = await stat(usualPassfile).then(
    () => true,
    () => false,
  );
  return {
    addresses: servers.map((server, at) => ({
      ...server,
      certifiedName: names?.[at],
      database: setting('dbname') ?? 'postgres',
    })),
    credentials: {
      user: setting('user') ?? userInfo().username,
      password: setting('password'),
      passfile: setting('passfile') ?? (hasPassfile ? usualPassfile : null),
      ssl: readSsl(setting),
    },
  };
}

/** Each host with its port, NaN if that is not a number; a single port applies to all hosts. */
export function serversIn(settings: ReadonlyMap<string, string>): readonly Omit<Address, 'database'>[] {
  const hosts = (settings.get('hostaddr') ?? settings.get('host') ?? '').split(',');
  const ports = (settings.get('port') ?? '').split(',');
  return hosts.map((host, at) => {
    const port = (ports.length === 1 ? ports[0] : ports[at])?.trim() ?? '';
    return { host: host.trim() === '' ? '/var/run/postgresql' : host.trim(), port: port === '' ? 5432 : Number(port) };
  });
}

/** The first file that has the service, in libpq's order. */
async function readService(name: string, env: Environment): Promise<readonly (readonly [string, string])[]> {
  const files = [
    env['PGSERVICEFILE'] ?? join(homedir(), '.pg_service.conf'),
    join(env['PGSYSCONFDIR'] ?? '/etc/postgresql-common', 'pg_service.conf'),
  ];
  for (const file of files) {
    const text = await readFile(file, 'utf8').catch(() => '');
    const found = serviceIn(text, name);
    if (found !== undefined) return found;
  }
  throw new Error(`there is no service ${JSON.stringify(name)} in ${files.join(' or ')}`);
}

/** The settings below `[name]` in the text of a service file; undefined = it has no such section. */
export function serviceIn(text: string, name: string): readonly (readonly [string, string])[] | undefined {
  const lines = text.split(/\r?\n/).map((line) => line.trim());
  const start = lines.indexOf(`[${name}]`);
  if (start < 0) return undefined;
  const rest = lines.slice(start + 1);
  const end = rest.findIndex((line) => line.startsWith('['));
  return rest.slice(0, end < 0 ? undefined : end).flatMap((line) => {
    const [, key, value] = /^([^#=][^=]*)=(.*)$/.exec(line) ?? [];
    return key === undefined || value === undefined ? [] : [[key, value] as const];
  });
}
