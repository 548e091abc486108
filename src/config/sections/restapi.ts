import { isIP } from 'node:net';
import { holdsAnything } from '../../domain/config-document.ts';
import { formatAddress, isWildcard, parseAddress, parseBindAddress, type HostPort } from '../address.ts';
import {
  bool,
  child,
  choice,
  isMap,
  list,
  object,
  optional,
  parsed,
  refuse,
  secret,
  section,
  setting,
  text,
  transform,
  unused,
  wrong,
  type Field,
} from '../field.ts';
import { anyCase } from '../tolerance.ts';

/** Files and rules of HTTPS, under Patroni's names in the file. */
export interface RestTls {
  readonly certFile: string;
  /** Null = the key is in `certFile`, too. */
  readonly keyFile: string | null;
  readonly keyPassword: string | null;
  /** Whose certificates of clients are trusted; null = those of the well-known authorities. */
  readonly caFile: string | null;
  /** `required`: for every request; `optional`: for those that change something. */
  readonly verifyClient: 'none' | 'optional' | 'required';
  readonly ciphers: string | null;
}

/** The agent's own HTTP server; the section `restapi`. */
export interface RestConfig {
  /** The section is Patroni's, so the same rules of access apply to Patroni's API. Absent = false. */
  readonly isInherited?: boolean;
  readonly listen: HostPort;
  /** The address for other machines. */
  readonly connectAddress: HostPort;
  /** Goes into the member key, as Patroni writes it. */
  readonly apiUrl: string;
  /** Who may change something (basic authentication); null = everybody. */
  readonly authentication: { readonly username: string; readonly password: string } | null;
  /** Null = plain HTTP. */
  readonly tls: RestTls | null;
  /** Hosts, addresses and networks that may change something; empty and without `allowlistIncludeMembers` = everybody. */
  readonly allowlist: readonly string[];
  readonly allowlistIncludeMembers: boolean;
  /** What every answer has as further headers. */
  readonly extraHeaders: Readonly<Record<string, string>>;
}

export const defaultPort = 8008;
const address: Field<HostPort> = parsed('host:port', (raw) => parseAddress(raw, defaultPort));
const listen: Field<HostPort> = parsed('host:port', (raw) => parseBindAddress(raw, defaultPort));
const file = optional(text('a file name'), null);

const sources = parsed('an address, a network such as 10.0.0.0/8, or a host name', (raw) => {
  const [host = '', bits, ...rest] = raw.trim().split('/');
  if (bits === undefined) return /^[^\s/]{1,253}$/.test(host) ? host : undefined;
  const mostBits = { 0: -1, 4: 32, 6: 128 }[isIP(host)] ?? -1;
  return rest.length === 0 && /^[0-9]{1,3}$/.test(bits) && Number(bits) <= mostBits ? `${host}/${bits}` : undefined;
});

/** Header → value. What would make an answer invalid is refused here, not at the first request. */
const headers: Field<Readonly<Record<string, string>>> = (value, place) => {
  if (!holdsAnything(value)) return {};
  if (!isMap(value)) return refuse(place, 'type', value, 'an object: header → value');
  const read: [string, string][] = [];
  for (const [name, given] of Object.entries(value)) {
    const allowed = 'a header of letters, digits, - and _, and a value of printable characters';
    const content = text(allowed, (it) => /^[\t\x20-\x7e]*$/.test(it))(given, child(place, name));
    if (!/^[\w-]+$/.test(name)) refuse(child(place, name), 'value', name, allowed);
    else if (content !== wrong) read.push([name, content]);
  }
  return read.length === Object.keys(value).length ? Object.fromEntries(read) : wrong;
};

const aboutHeaders = { allowed: 'an object: header → value', fallback: null };

const declaration = object(
  {
    listen: setting('the listen address for REST', optional(listen, { host: '127.0.0.1', port: defaultPort }), {
      fallback: `127.0.0.1:${defaultPort}`,
    }),
    connect_address: setting('its address for other hosts', optional(address, null), {
      fallback: 'as `restapi.listen`',
    }),
    authentication: setting(
      'basic authentication for requests that make changes',
      optional(object({ username: text('a user name'), password: secret(text('a password')) }, 'tell'), null),
      { allowed: 'an object with username and password' },
    ),
    certfile: setting('the server certificate; enables HTTPS', file),
    keyfile: setting('the private key, if `certfile` does not contain it', file),
    keyfile_password: setting("the key's password", optional(secret(text('a string')), null)),
    cafile: setting('the CA certificates for verifying client certificates', file),
    ciphers: setting('the allowed TLS ciphers', optional(text("OpenSSL's list of ciphers"), null)),
    verify_client: setting(
      'whether clients need a certificate: `required` for all requests, `optional` for those that make changes',
      optional(anyCase(choice('none', 'optional', 'required')), 'none' as const),
    ),
    allowlist: setting(
      'the hosts that may make changes; none = all',
      optional(list(sources, 'a list of addresses, networks and host names'), []),
    ),
    allowlist_include_members: setting('allow changes from cluster members', optional(bool, false)),
    http_extra_headers: setting('additional headers for every response', headers, aboutHeaders),
    https_extra_headers: setting('additional headers for every HTTPS response', headers, aboutHeaders),
    request_queue_size: unused,
    server_tokens: unused,
  },
  'tell',
);

/** The section `restapi`. Other machines use the address of `listen`, unless `connect_address` is set. */
export const restSection: Field<RestConfig> = transform(section(declaration), (read, place) => {
  if (read.connect_address === null && isWildcard(read.listen.host)) {
    const why = 'host:port at which other hosts reach this agent, because restapi.listen names no host';
    return refuse(child(place, 'connect_address'), 'missing', null, why);
  }
  const { certfile, verify_client: verifyClient } = read;
  const isPlain = certfile === null;
  if (isPlain && (read.keyfile !== null || verifyClient !== 'none'))
    return refuse(child(place, 'certfile'), 'missing', null, 'a file name, because HTTPS requires a certificate');
  if (isPlain && read.cafile !== null) {
    const { path } = child(place, 'certfile');
    place.report({ kind: 'missing', path, found: null, allowed: 'a file name, for HTTPS', used: 'plain HTTP' });
  }
  const connectAddress = read.connect_address ?? read.listen;
  return {
    listen: read.listen,
    connectAddress,
    apiUrl: apiUrlOf(connectAddress, !isPlain),
    authentication: read.authentication,
    tls: isPlain
      ? null
      : {
          certFile: certfile,
          keyFile: read.keyfile,
          keyPassword: read.keyfile_password,
          caFile: read.cafile,
          verifyClient,
          ciphers: read.ciphers,
        },
    allowlist: read.allowlist,
    allowlistIncludeMembers: read.allowlist_include_members,
    extraHeaders: { ...read.http_extra_headers, ...(isPlain ? {} : read.https_extra_headers) },
  };
});

/** The URL in the member key, as Patroni writes it. */
export function apiUrlOf(connectAddress: HostPort, isSecure: boolean): string {
  return `${isSecure ? 'https' : 'http'}://${formatAddress(connectAddress)}/patroni`;
}
