// An HTTP proxy that makes Consul 1.8.7 answer as current releases are documented to. It is an imitation: it has only the
// differences below, on the endpoints that slotkeeper uses. Sources are files, issues and pull requests of
// https://github.com/hashicorp/consul.

import { once } from 'node:events';
import { Agent, createServer, request, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface Imitation {
  readonly port: number;
  /** Refuses that many of the next reads or writes of keys, sessions and the catalog. Consul has no such limit by default. */
  exceedRateLimit(kind: Access, requests: number): void;
  close(): Promise<void>;
}

type Access = 'read' | 'write';

interface Question {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body?: Buffer;
}

interface Answer {
  readonly status: number;
  readonly headers?: IncomingHttpHeaders;
  readonly body: string | Buffer;
}

/** A GET to the real Consul, by default with its management token. */
type Get = (url: string, token?: string) => Promise<Answer>;

/** `managementToken`: undefined = Consul has no ACLs. With ACLs its default policy must be `deny`. */
export async function imitateCurrentConsul(consulPort: number, managementToken?: string): Promise<Imitation> {
  const agent = new Agent({ keepAlive: true });
  const toRefuse: Record<Access, number> = { read: 0, write: 0 };

  const answerTo = async (question: Question, signal: AbortSignal): Promise<Answer> => {
    const ask = async ({ method, url, headers, body }: Question): Promise<Answer> => {
      const sent = request({ host: '127.0.0.1', port: consulPort, method, path: url, headers, agent, signal });
      // A later error also ends the response, which reports it.
      sent.on('error', () => undefined).end(body);
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      return { status: response.statusCode ?? 0, headers: response.headers, body: await buffer(response) };
    };
    const get: Get = (url, token = managementToken) =>
      ask({ method: 'GET', url, headers: token === undefined ? {} : { 'x-consul-token': token } });

    const access = accessOf(question);
    if (toRefuse[access] > 0 && !question.url.startsWith('/v1/agent/')) {
      toRefuse[access] -= 1;
      return rateLimited[access];
    }
    const refusal = invalidKey(question) ?? (await unknownId(question, get));
    const answer = refusal ?? withDetailedDenial(question, await ask(question));
    const isFiltered = tokenOf(question) !== managementToken && (await hidesKeys(question, answer, get));
    const headers = {
      ...answer.headers,
      // agent/http.go, `setACLDefaultPolicy` and `setResultsFilteredByACLs`.
      'x-consul-default-acl-policy': managementToken === undefined ? 'allow' : 'deny',
      ...(isFiltered ? { 'x-consul-results-filtered-by-acls': 'true' } : {}),
    };
    return { ...answer, headers };
  };

  // Like Consul, it does not close idle connections.
  const server = createServer({ keepAliveTimeout: 0 }, (incoming, response) => {
    const { method = 'GET', url = '/' } = incoming;
    const gone = new AbortController();
    response.once('close', () => response.writableEnded || gone.abort());
    buffer(incoming)
      .then((body) => answerTo({ method, url, headers: endToEnd(incoming.headers), body }, gone.signal))
      .then(({ status, headers = {}, body }) => response.writeHead(status, endToEnd(headers)).end(body))
      // Consul is down, so the client must get no HTTP answer either.
      .catch(() => response.destroy());
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    exceedRateLimit: (kind, requests) => void (toRefuse[kind] = requests),
    async close() {
      server.close().closeAllConnections();
      agent.destroy();
      await once(server, 'close');
    },
  };
}

/** `limits.request_limits`: `ErrRetryElsewhere` and `ErrRetryLater` in the servers' rate limiter, and `TestServerRequestRateLimit`. */
const rateLimited: Readonly<Record<Access, Answer>> = {
  read: { status: 429, body: 'rate limit exceeded, try again later or against a different server' },
  write: {
    status: 503,
    body: 'rate limit exceeded for operation that can only be performed by the leader, try again later',
  },
};

/** The strictest release, 1.21.5: pull request 22682, with the answer as quoted in issue 22835. Pull request 22931 relaxes it. */
function invalidKey(question: Question): Answer | null {
  const allowed = /^[a-zA-Z0-9,_./\-?&=]+$/;
  const key = /^\/v1\/kv\/(.+)/s.exec(pathOf(question))?.[1];
  if (key === undefined || (allowed.test(key) && !key.includes('..'))) return null;
  return { status: 500, body: `invalid key name, keys should respect the ${JSON.stringify(allowed.source)} format` };
}

/** The agent's authorization of changes to services and checks answers 404, where 1.8.7 answers 200 or 500 (agent/acl.go). */
async function unknownId(question: Question, get: Get): Promise<Answer | null> {
  const [, kind, id = ''] = /^\/v1\/agent\/(service|check)\/(?:deregister|update)\/(.+)/s.exec(pathOf(question)) ?? [];
  if (kind === undefined) return null;
  const known = await get(`/v1/agent/${kind}s`);
  if (known.status !== 200 || id in (JSON.parse(known.body.toString()) as object)) return null;
  const body = `Unknown ${kind} ID ${JSON.stringify(id)}. Ensure that the ${kind} ID is passed, not the ${kind} name.`;
  return { status: 404, body };
}

/** A denial names the missing permission (`PermissionDeniedError` in the package acl). The real one also names the object. */
function withDetailedDenial(question: Question, answer: Answer): Answer {
  if (answer.status < 400) return answer;
  const resources = { key: /^\/v1\/(kv|txn)/, session: /^\/v1\/session/, service: /^\/v1\/agent\/(service|check)/ };
  const resource =
    Object.entries(resources).find(([, path]) => path.test(question.url))?.[0] ??
    (question.url.startsWith('/v1/agent') ? 'agent' : 'node');
  const denial = `Permission denied: provided token lacks permission '${resource}:${accessOf(question)}'`;
  return { ...answer, body: answer.body.toString().replaceAll('Permission denied', denial) };
}

/**
 * Whether ACLs have removed keys from a listing, even all of them (`KVS.List`). A request without a token never learns that
 * (`maskResultsFilteredByACLs`). A key can also be missing because it is newer than the listing, so each missing one is tried.
 */
async function hidesKeys(question: Question, { status, body }: Answer, get: Get): Promise<boolean> {
  const token = tokenOf(question);
  const prefix = /^(\/v1\/kv\/[^?]*)\?(?:.*&)?recurse\b/.exec(question.url)?.[1];
  if (token === undefined || prefix === undefined || question.method !== 'GET') return false;
  if (status !== 200 && status !== 404) return false;
  const shown = status === 200 ? (JSON.parse(body.toString()) as readonly { readonly Key: string }[]) : [];
  const all = await get(`${prefix}?keys&stale`);
  for (const key of all.status === 200 ? (JSON.parse(all.body.toString()) as readonly string[]) : []) {
    if (shown.some(({ Key }) => Key === key)) continue;
    if ((await get(`/v1/kv/${encodeURIComponent(key)}?stale`, token)).status === 403) return true;
  }
  return false;
}

function accessOf({ method }: Question): Access {
  return method === 'GET' ? 'read' : 'write';
}

function tokenOf({ headers }: Question): string | undefined {
  return headers['x-consul-token']?.toString();
}

function pathOf({ url }: Question): string {
  return decodeURIComponent(url.replace(/\?.*/s, ''));
}

/** Without the headers that describe one connection or one encoding of the body. */
function endToEnd(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const ofHop = ['connection', 'keep-alive', 'transfer-encoding', 'content-length', 'accept-encoding'];
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !ofHop.includes(name)));
}
