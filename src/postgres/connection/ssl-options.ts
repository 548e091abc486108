import type { SslSettings } from '../settings.ts';

export const sslModes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const;
const tlsVersions = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const;

/** libpq's environment variable for each option that concerns the security of a connection. */
export const sslVariables: Readonly<Record<string, string>> = {
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslcrl: 'PGSSLCRL',
  sslcrldir: 'PGSSLCRLDIR',
  channel_binding: 'PGCHANNELBINDING',
  sslnegotiation: 'PGSSLNEGOTIATION',
  gssencmode: 'PGGSSENCMODE',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  sslcertmode: 'PGSSLCERTMODE',
  require_auth: 'PGREQUIREAUTH',
};

export class SslOptionError extends Error {
  override readonly name = 'SslOptionError';
  readonly option: string;
  readonly value: string;
  readonly allowed: string;

  constructor(option: string, value: string, allowed: string) {
    super(`${option} is ${JSON.stringify(value)}; ${allowed}`);
    this.option = option;
    this.value = value;
    this.allowed = allowed;
  }
}

/** Reads libpq's options; an empty one is not set. Throws SslOptionError, also for a protection that cannot be provided. */
export function readSsl(option: (name: string) => string | null | undefined): SslSettings {
  const text = (name: string): string | undefined => (option(name) === '' ? undefined : (option(name) ?? undefined));
  const choice = <const T extends string>(name: string, values: readonly T[]): T | undefined => {
    const value = text(name);
    const found = values.find((it) => it.toLowerCase() === value?.toLowerCase());
    if (value === undefined || found !== undefined) return found;
    throw new SslOptionError(
      name,
      value,
      values.length === 0 ? 'this option is not supported' : `${values.join(', ')} can be used`,
    );
  };
  const unlessDefault = <const T extends string>(name: string, usual: string, others: readonly T[]): T | undefined => {
    const value = choice(name, [usual, ...others]);
    return others.find((it) => it === value);
  };
  choice('sslcertmode', ['allow']);
  choice('require_auth', []);
  const rootCert = text('sslrootcert') ?? null;
  const mode = choice('sslmode', sslModes) ?? (rootCert === 'system' ? 'verify-full' : 'prefer');
  const negotiation = unlessDefault('sslnegotiation', 'postgres', ['direct']);
  if (rootCert === 'system' && mode !== 'verify-full')
    throw new SslOptionError('sslmode', mode, 'only verify-full with sslrootcert=system');
  if (negotiation === 'direct' && sslModes.indexOf(mode) < sslModes.indexOf('require'))
    throw new SslOptionError('sslmode', mode, 'only require, verify-ca or verify-full with sslnegotiation=direct');
  return {
    mode,
    rootCert,
    cert: text('sslcert') ?? null,
    key: text('sslkey') ?? null,
    keyPassword: text('sslpassword'),
    crl: text('sslcrl'),
    crlDir: text('sslcrldir'),
    channelBinding: unlessDefault('channel_binding', 'prefer', ['disable', 'require']),
    negotiation,
    gssMode: unlessDefault('gssencmode', 'prefer', ['disable']),
    minVersion: choice('ssl_min_protocol_version', tlsVersions),
    maxVersion: choice('ssl_max_protocol_version', tlsVersions),
  };
}

/** The settings that psql would take from its environment. The SslOptionError names the variable. */
export function sslFromEnvironment(env: Readonly<Record<string, string | undefined>>): SslSettings {
  try {
    return readSsl((name) => env[sslVariables[name] ?? '']);
  } catch (error) {
    if (!(error instanceof SslOptionError)) throw error;
    throw new SslOptionError(sslVariables[error.option] ?? error.option, error.value, error.allowed);
  }
}

/** The settings as libpq's options, without `sslpassword`; null = omit. Defaults are omitted for older versions of libpq. */
export function sslOptions(ssl: SslSettings): Readonly<Record<string, string | null>> {
  return {
    sslmode: ssl.mode,
    sslcert: ssl.cert,
    sslkey: ssl.key,
    sslrootcert: ssl.rootCert,
    sslcrl: ssl.crl ?? null,
    sslcrldir: ssl.crlDir ?? null,
    channel_binding: ssl.channelBinding ?? null,
    sslnegotiation: ssl.negotiation ?? null,
    gssencmode: ssl.gssMode ?? null,
    ssl_min_protocol_version: ssl.minVersion ?? null,
    ssl_max_protocol_version: ssl.maxVersion ?? null,
  };
}
