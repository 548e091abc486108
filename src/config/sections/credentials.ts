import { readSsl, sslModes, SslOptionError } from '../../postgres/connection/ssl-options.ts';
import type { Credentials } from '../../postgres/settings.ts';
import {
  child,
  choice,
  object,
  optional,
  refuse,
  secret,
  setting,
  text,
  transform,
  type About,
  type Field,
} from '../field.ts';

const file = optional(
  text('a file name', () => true),
  null,
);
/** `readSsl` validates these. */
const option = optional(text('a string'), null);
/** A service file, by which PostgreSQL's programs get it, cannot hold other values. */
const keyPassword = text('one line without trailing spaces', (it) => !/[\n\0]|\s$/.test(it));

const declaration = object(
  {
    username: setting('the user name', optional(text('the name of a database role'), null), { fallback: 'postgres' }),
    password: setting('the password', optional(secret(text('a string')), null)),
    sslmode: setting("PostgreSQL's `sslmode`", optional(choice(...sslModes), null), { fallback: 'prefer' }),
    sslcert: setting('the client certificate', file, { fallback: '`postgresql.crt` in `~/.postgresql`' }),
    sslkey: setting('the private key of the client certificate', file, {
      fallback: '`postgresql.key` in `~/.postgresql`',
    }),
    sslpassword: setting('the password of that key', optional(secret(keyPassword), null)),
    sslrootcert: setting("the CA certificates for verifying the server's certificate, or `system`", file, {
      fallback: '`root.crt` in `~/.postgresql`',
    }),
    sslcrl: setting('certificate revocation lists', file, { fallback: '`root.crl` in `~/.postgresql`' }),
    sslcrldir: setting('a directory of certificate revocation lists', file, { allowed: 'a directory name' }),
    channel_binding: setting('SCRAM channel binding', optional(choice('disable', 'prefer', 'require'), null), {
      fallback: 'prefer',
    }),
    sslnegotiation: setting('how TLS is negotiated', optional(choice('postgres', 'direct'), null), {
      fallback: 'postgres',
    }),
    gssencmode: setting(
      "GSSAPI encryption, for PostgreSQL's own programs",
      optional(choice('disable', 'prefer'), null),
      { fallback: 'prefer' },
    ),
    ssl_min_protocol_version: option,
    ssl_max_protocol_version: option,
    sslcertmode: option,
    require_auth: option,
  },
  'tell',
);

/** One role below `postgresql.authentication`, without the password file, which all roles share. */
export const credentials: Field<Omit<Credentials, 'passfile'>> = transform(declaration, (read, place) => {
  const options: Readonly<Record<string, string | null>> = read;
  try {
    const ssl = readSsl((name) => options[name]);
    return { user: read.username ?? 'postgres', password: read.password, ssl };
  } catch (error) {
    if (!(error instanceof SslOptionError)) throw error;
    return refuse(child(place, error.option), 'value', error.value, error.allowed);
  }
});

/** The description of a further role, which has the same settings as the first. */
export const roleInShort: About = { allowed: 'the same settings', shape: {} };
