import type { ConsulEndpoint } from '../../domain/consul-endpoint.ts';
import { parseAddress, type HostPort } from '../address.ts';
import {
  bool,
  child,
  choice,
  integer,
  list,
  object,
  optional,
  parsed,
  refuse,
  secret,
  setting,
  text,
  transform,
  type Field,
} from '../field.ts';
import { anyCase, tolerant } from '../tolerance.ts';

/** How Consul is reached and what is registered there; the section `consul`. Certificates and keys are paths. */
export interface ConsulConfig extends ConsulEndpoint {
  readonly consistency: 'default' | 'consistent' | 'stale';
  /** Node checks that the session is bound to. */
  readonly checks: readonly string[];
  readonly registerService: boolean;
  readonly serviceTags: readonly string[];
  readonly serviceCheckIntervalSeconds: number;
  readonly serviceCheckTlsServerName: string | null;
  /** Absent = a standby stays in service whatever its lag. */
  readonly serviceMaxLagBytes?: number;
  /** The check `slots` of that service has a status; absent = it always passes. */
  readonly serviceSlotsStatus?: true;
  /** The check of `<scope>-slots` has the status of this member's slots; absent = the health of the cluster. */
  readonly checksOwnSlots?: true;
  /** slotkeeper's own (`ha: manage`): whether the leader key is released at once when an agent or a server dies. */
  readonly fastFailover: boolean;
}

const defaultPort = 8500;

const url: Field<HostPort & { scheme: 'http' | 'https' | null; socketPath?: string }> = parsed(
  'http(s)://host:port without user and path, or unix:///path',
  (raw) => {
    const socketPath = /^unix:\/\/(\/.+)$/.exec(raw)?.[1];
    if (socketPath !== undefined) return { host: 'localhost', port: defaultPort, scheme: 'http', socketPath };
    const match = /^(?:(https?):\/\/)?([^/]+)(?:\/v1)?\/?$/i.exec(raw);
    const address = parseAddress(match?.[2] ?? '', defaultPort);
    return address === undefined
      ? undefined
      : { ...address, scheme: (match?.[1]?.toLowerCase() ?? null) as 'http' | 'https' | null };
  },
);

const host: Field<HostPort> = parsed('host or host:port', (raw) => parseAddress(raw, defaultPort));

/** Durations in Consul's notation; a number without a unit means seconds. */
const duration: Field<number> = parsed('a duration such as 5s, 500ms or 1m', (raw) => {
  const units: Readonly<Record<string, number>> = { ms: 0.001, s: 1, m: 60, h: 3600 };
  const parts = [...raw.matchAll(/([0-9]{1,6}(?:\.[0-9]{1,3})?)(ms|s|m|h|$)/gy)];
  if (parts.map(([part]) => part).join('') !== raw) return undefined;
  const seconds = parts.reduce((sum, [, number, unit = '']) => sum + Number(number) * (units[unit] ?? 1), 0);
  return seconds > 0 ? seconds : undefined;
});

const name = text('a string');
const file = text('a file name');

const declaration = object(
  {
    host: setting('the Consul client agent on this host', optional(host, null), { fallback: '127.0.0.1' }),
    port: setting('the HTTP port of the Consul agent', optional(integer(1, 65_535), null), { fallback: defaultPort }),
    scheme: setting('the protocol for requests to Consul', optional(anyCase(choice('http', 'https')), null), {
      fallback: 'http',
    }),
    url: setting('`scheme`, `host` and `port` in one value; overrides them', optional(url, null)),
    ssl: setting('use HTTPS unless `scheme` or `url` names a scheme', optional(bool, false)),
    token: setting('the ACL token', optional(secret(name), null)),
    token_file: setting('a file that contains the token; it is reloaded when it changes', optional(file, null)),
    dc: setting("the datacenter, if not the Consul agent's own", optional(name, null)),
    http_auth: setting('`user:password` for a proxy in front of Consul', optional(secret(name), null)),
    enterprise_namespace: setting('the namespace in Consul Enterprise', optional(name, null)),
    partition: setting('the admin partition in Consul Enterprise', optional(name, null)),
    consistency: setting(
      "Consul's consistency mode for reads",
      optional(choice('default', 'consistent', 'stale'), 'default'),
    ),
    verify: setting(
      "verify Consul's certificate",
      tolerant(optional(bool, true), () => true),
    ),
    cacert: setting("the CA certificates for verifying Consul's certificate", optional(file, null)),
    capath: setting(
      'a directory of CA certificates, used if `cacert` is not set',
      optional(text('a directory name'), null),
    ),
    tls_server_name: setting("the name expected in Consul's certificate, instead of the host", optional(name, null)),
    cert: setting('the client certificate for Consul', optional(file, null)),
    key: setting('the private key of `consul.cert`, if that file does not contain it', optional(file, null)),
    checks: setting(
      'node checks that the session is bound to, such as `serfHealth`',
      optional(list(name, 'a list of check names'), []),
    ),
    register_service: setting(
      'register a service named after the scope, with health checks for role and slots',
      optional(bool, true),
    ),
    service_tags: setting(
      'additional tags for that service',
      tolerant(optional(list(name, 'a list of tags'), []), () => []),
    ),
    service_check_interval: setting(
      'how often Consul checks that service',
      tolerant(optional(duration, 5), () => 5),
      { fallback: '5s' },
    ),
    service_check_tls_server_name: setting(
      'the server name in the `restapi` certificate, for those checks',
      optional(name, null),
    ),
    service_max_lag: setting(
      'take a standby out of that service while it does not stream, or its replay lags by more bytes than this',
      optional(integer(0, 2 ** 48), null),
      { fallback: 'no limit' },
    ),
    service_slots_status: setting(
      "give the check `slots` of that service the status of this member's slots; a slot that is not ready then affects routing",
      optional(bool, false),
    ),
    monitoring_check: setting(
      "what decides the status of the check of `<scope>-slots`: the health of the cluster, or only this member's slots",
      optional(choice('cluster', 'slots'), 'cluster'),
    ),
    fast_failover: setting(
      'release the leader key 2 s after the agent has died if its server accepts no writes, not at the lease end',
      optional(bool, true),
      { isForLeading: true },
    ),
  },
  'tell',
);

/** The section `consul`. `url` wins over `host`, `port` and `scheme`; nothing at all means the agent on this host. */
export const consulSection: Field<ConsulConfig> = transform(declaration, (read, place) => {
  if (read.token !== null && read.token_file !== null) {
    return refuse(child(place, 'token_file'), 'value', read.token_file, 'only one of token and token_file');
  }
  if (read.key !== null && read.cert === null) {
    const allowed = 'the certificate that belongs to consul.key';
    place.report({ kind: 'missing', path: child(place, 'cert').path, found: null, allowed, used: 'no certificate' });
  }
  if (!read.verify && read.cacert !== null) {
    const { path } = child(place, 'verify');
    const note = 'Patroni would verify the certificate, because cacert is set';
    place.report({ kind: 'adjusted', path, found: 'false', allowed: 'no verification', note });
  }
  const address = read.url ?? read.host ?? { host: '127.0.0.1', port: defaultPort };
  return {
    host: address.host,
    port: read.url === null ? (read.port ?? address.port) : address.port,
    scheme: read.url?.scheme ?? read.scheme ?? (read.ssl ? 'https' : 'http'),
    socketPath: read.url?.socketPath,
    capath: read.capath ?? undefined,
    tlsServerName: read.tls_server_name ?? undefined,
    httpAuth: read.http_auth ?? undefined,
    enterpriseNamespace: read.enterprise_namespace ?? undefined,
    partition: read.partition ?? undefined,
    token: read.token,
    tokenFile: read.token_file,
    dc: read.dc,
    consistency: read.consistency,
    verify: read.verify,
    cacert: read.cacert,
    cert: read.cert,
    // One file may hold both.
    key: read.cert === null ? null : (read.key ?? read.cert),
    checks: read.checks,
    registerService: read.register_service,
    serviceTags: read.service_tags,
    serviceCheckIntervalSeconds: read.service_check_interval,
    serviceCheckTlsServerName: read.service_check_tls_server_name,
    ...(read.service_max_lag === null ? {} : { serviceMaxLagBytes: read.service_max_lag }),
    ...(read.service_slots_status ? { serviceSlotsStatus: true as const } : {}),
    ...(read.monitoring_check === 'slots' ? { checksOwnSlots: true as const } : {}),
    fastFailover: read.fast_failover,
  };
});
