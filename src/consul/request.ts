import type { IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';
import { isIP } from 'node:net';
import type { TlsMaterial } from '../credentials/tls.ts';
import type { ConsulEndpoint } from '../domain/consul-endpoint.ts';
import { lookup } from '../names/lookup.ts';

export type { ConsulEndpoint };

/** What a request authenticates with: contents, not paths. */
export interface ConsulSecrets {
  readonly token: string | null;
  readonly tls: TlsMaterial;
  readonly httpAuth?: string | undefined;
}

export interface ConsulRequest {
  readonly method: 'GET' | 'PUT';
  /** Below `/v1`, URL-encoded, without a query. */
  readonly path: string;
  /** URL-encoded, without `?`. */
  readonly query?: string;
  readonly body?: unknown;
}

export interface ConsulReply {
  readonly status: number;
  readonly text: string;
  readonly isFiltered: boolean;
}

const timeoutMs = 2_000;

/** Adds what every request to Consul needs to `options`. */
export function withAccess(
  options: RequestOptions,
  endpoint: ConsulEndpoint,
  { token, tls, httpAuth }: ConsulSecrets,
): RequestOptions {
  const { socketPath, enterpriseNamespace: ns, partition } = endpoint;
  const tenant = new URLSearchParams({
    ...(ns === undefined ? {} : { ns }),
    ...(partition === undefined ? {} : { partition }),
  });
  const path = options.path ?? '';
  return {
    ...options,
    socketPath,
    lookup,
    path: tenant.size === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${tenant.toString()}`,
    auth: httpAuth === undefined || httpAuth.includes(':') ? httpAuth : `${httpAuth}:`,
    ...(endpoint.scheme === 'https' ? { ...tls, ...expectedName(endpoint), rejectUnauthorized: endpoint.verify } : {}),
    headers: Object.assign({}, options.headers, token === null ? {} : { 'x-consul-token': token }),
  };
}

function expectedName({ tlsServerName: name }: ConsulEndpoint): RequestOptions {
  if (name === undefined) return {};
  if (isIP(name) === 0) return { servername: name };
  // TLS allows no address as a server name. The module is loaded on demand to keep the lifeline small.
  return { checkServerIdentity: (_host, cert) => process.getBuiltinModule('node:tls').checkServerIdentity(name, cert) };
}

/**
 * One request on a new connection, without the package `consul`, which would triple the lifeline's memory. Rejects if there is
 * no answer within two seconds.
 */
export async function requestOnce(
  endpoint: ConsulEndpoint,
  secrets: ConsulSecrets,
  { method, path, query, body }: ConsulRequest,
): Promise<ConsulReply> {
  // Loaded on demand, because most lifelines never fence. Built-in modules need no disk.
  const { request } = endpoint.scheme === 'https' ? await import('node:https') : await import('node:http');
  const parameters = [
    ...(query === undefined ? [] : [query]),
    ...(endpoint.dc === null ? [] : [`dc=${encodeURIComponent(endpoint.dc)}`]),
  ];
  const options: RequestOptions = {
    host: endpoint.host.replace(/^\[(.*)\]$/, '$1'),
    port: endpoint.port,
    method,
    path: `/v1${path}${parameters.length === 0 ? '' : `?${parameters.join('&')}`}`,
    headers: { 'content-type': 'application/json' },
    agent: false,
    signal: AbortSignal.timeout(timeoutMs),
  };
  return new Promise((resolve, reject) => {
    const receive = (response: IncomingMessage): void => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => (text += chunk));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text, isFiltered: isFiltered(response) }));
      response.on('error', reject);
    };
    request(withAccess(options, endpoint, secrets), receive)
      .on('error', reject)
      .end(body === undefined ? undefined : JSON.stringify(body));
  });
}

/** Whether Consul has left out results that the token may not read. */
export function isFiltered({ headers }: IncomingMessage): boolean {
  return headers['x-consul-results-filtered-by-acls'] === 'true';
}

/** Consul answers 409 both to a failed condition and to a missing permission in a transaction; only the text differs. */
export function isDenied({ status, text }: ConsulReply): boolean {
  return status === 401 || status === 403 || (status !== 200 && /permission denied/i.test(text));
}
