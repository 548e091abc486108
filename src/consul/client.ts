import { EventEmitter } from 'node:events';
import { Agent as HttpAgent, type ClientRequest, type IncomingMessage } from 'node:http';
import { Agent as HttpsAgent, type RequestOptions } from 'node:https';
import Consul from 'consul';
import { waitAtMost } from '../credentials/coalesced.ts';
import { combined, type Credential } from '../credentials/credential.ts';
import { keepAddress } from '../names/lookup.ts';
import { isAccessDenied, toConsulError, toKeyRefusal, toTtlRefusal } from './failure.ts';
import { localServicesIn, type LocalService } from './local-services.ts';
import {
  ConsulError,
  PartialReadError,
  type ConsulPort,
  type PrefixRead,
  type ReadOptions,
  type TxnResult,
} from './port.ts';
import { keepRegistrations, type Registry } from './registrations.ts';
import { isFiltered, withAccess, type ConsulEndpoint, type ConsulSecrets } from './request.ts';
import { keepSecrets, type SecretKeeper } from './secrets.ts';
import * as wire from './wire.ts';

/** How to reach the Consul agent on this host: the configuration's section `consul`. */
export interface ConsulClientConfig extends ConsulEndpoint {
  /**
   * For reads: `default` = the leader answers, `consistent` = after asking a quorum, `stale` = any server. The first of a series
   * of blocking reads is consistent also by default.
   */
  readonly consistency: 'default' | 'consistent' | 'stale';
  /** How long any request but a blocking read may take; a blocking read has its wait on top. */
  readonly requestTimeoutMs: number;
  /** By service name, the name to register instead if the token may write only that one. */
  readonly serviceFallbacks?: ReadonlyMap<string, string>;
}

export interface ConsulClient extends ConsulPort {
  /** The keys below a prefix that several scopes share, as far as the token may read them. Throws ConsulError. */
  visibleKeys(prefix: string, signal: AbortSignal): Promise<PrefixRead>;
  /** The configuration of the Consul agent. Throws ConsulError: a token without agent:read may not read it. */
  agentSetup(signal: AbortSignal): Promise<wire.AgentSetup>;
  /** The services that are registered with the Consul agent, as far as the token may read them. */
  localServices(signal: AbortSignal): Promise<readonly LocalService[]>;
  /** The names of the catalog's nodes, as far as the token may read them. */
  nodeNames(signal: AbortSignal): Promise<readonly string[]>;
  /** The IDs of a service's instances in the catalog; null = Consul reports that it has omitted some. Versions before 1.11 do not report that. */
  instanceIds(service: string, signal: AbortSignal): Promise<readonly string[] | null>;
  hasSessions(node: string, signal: AbortSignal): Promise<boolean>;
  /** Also ends the node's sessions. */
  deregisterNode(name: string, signal: AbortSignal): Promise<void>;
  /** The token, the TLS files, and the services registered with the token. */
  readonly credential: Credential;
  secretsInUse(): ConsulSecrets;
  /** Closes idle connections. */
  close(): void;
}

/** A client whose credential nobody refreshes does so itself, this often. */
const refreshEveryMs = 5_000;
/** How long a request that Consul has denied waits for a replacement token. */
const replacementMs = 1_000;
/** Just below the time after which proxies cut a request. */
const healthWaitMs = 55_000;

/**
 * The real Consul, through the package `consul`: no other file imports it. Its types know neither blocking reads nor
 * node and service checks of sessions, and its error objects carry the request with the token in it: both stay in here.
 * `latest` gives the credential settings after a reload. Throws CredentialError when a TLS file is unusable.
 */
export function createConsulClient(
  config: ConsulClientConfig,
  latest: () => ConsulEndpoint = () => config,
): ConsulClient {
  keepAddress(config.host, 'removal');
  const secure = config.scheme === 'https';
  const agent = new (secure ? HttpsAgent : HttpAgent)({ keepAlive: true });
  // The agent pools connections by their TLS options, so those with a replaced certificate are never used again.
  const secrets = keepSecrets(latest, () => {
    for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
  });
  const client = new Consul({ host: urlHost(config.host), port: config.port, secure, agent }) as Consul & Papi;
  client._ext('onRequest', (request, next) => {
    request.req = withAccess(request.req, latest(), request.ctx.secrets);
    failWhenCut(request, next);
  });
  const refresh = async (): Promise<void> => {
    refreshTimer.refresh();
    await secrets.refresh();
    await registrations.refresh();
  };
  const refreshTimer = setTimeout(() => void refresh(), refreshEveryMs).unref();
  const send = sender(secrets, config.dc === null ? {} : { dc: config.dc });
  const timeoutMs = config.requestTimeoutMs;
  /** For requests that the package does not support; `body` as in Consul's HTTP API. */
  const put = (
    what: string,
    path: string,
    query: object,
    body: unknown,
    signal: AbortSignal,
  ): Promise<IncomingMessage> =>
    send(what, timeoutMs, signal, ({ ctx, timeout, dc }) => {
      const place = dc === undefined || path.startsWith('/agent') ? query : { ...query, dc };
      return client._put({ path, query: place, body, type: 'json', ctx, timeout });
    });

  const renew = async (id: string, signal: AbortSignal): Promise<'renewed' | 'gone'> => {
    try {
      await send('renew the session', timeoutMs, signal, (common) => client.session.renew({ ...common, id }));
      secrets.require('renew the session', id);
      return 'renewed';
    } catch (error) {
      if (error instanceof ConsulError && error.statusCode === 404) return 'gone';
      throw error;
    }
  };

  const listKeys = async (prefix: string, { index, waitMs, signal }: ReadOptions): Promise<wire.Answer> => {
    // Consul adds up to a sixteenth to the wait.
    const answerWithinMs = waitMs + waitMs / 16 + timeoutMs;
    const blocking = index === 0 ? {} : { index: String(index), wait: `${Math.ceil(waitMs)}ms` };
    // A server that has just started returns old keys, or none, for some milliseconds. Blocking reads are not affected.
    const isFirst = index === 0 && config.consistency === 'default';
    const consistency = isFirst ? 'consistent' : config.consistency;
    const mode = consistency === 'default' ? {} : { [consistency]: true };
    const answer: unknown = await send('read the keys', answerWithinMs, signal, (common) =>
      client.kv.get(Object.assign({ key: prefix, recurse: true }, common, blocking, mode)),
    ).catch((error: unknown) => {
      throw toKeyRefusal(error, prefix) ?? error;
    });
    return answer as wire.Answer;
  };

  const registry: Registry = {
    async registerService(service, signal) {
      // Otherwise, checks of an earlier registration that are missing in this one would stay forever.
      const query = { 'replace-existing-checks': 'true' };
      const registerAs = (name: string): Promise<IncomingMessage> =>
        put('register the service', '/agent/service/register', query, wire.serviceBody({ ...service, name }), signal);
      try {
        await registerAs(service.name);
      } catch (error) {
        const fallback = config.serviceFallbacks?.get(service.name) ?? service.name;
        if (fallback === service.name || !isAccessDenied(error)) throw error;
        await registerAs(fallback).catch((second: unknown) => {
          throw isAccessDenied(second) ? error : second;
        });
      }
    },

    async deregisterService(id, signal) {
      try {
        await send('deregister the service', timeoutMs, signal, (common) =>
          client.agent.service.deregister({ ...common, id }),
        );
      } catch (error) {
        // Consul before 1.9 has 200 for a service that it does not know, later versions have 404.
        if (!(error instanceof ConsulError && error.statusCode === 404)) throw error;
      }
    },
  };
  const registrations = keepRegistrations(registry, () => secrets.peek().token);

  return {
    async readPrefix(prefix, options) {
      const answer = await listKeys(prefix, options);
      const read = wire.prefixRead(answer);
      if (isFiltered(answer[0])) throw new PartialReadError(prefix);
      if (prefix.endsWith('/')) {
        secrets.require('read keys', `${prefix}leader`);
        secrets.require('read all keys of the cluster', prefix);
      }
      return read;
    },

    async visibleKeys(prefix, signal) {
      return wire.prefixRead(await listKeys(prefix, { index: 0, waitMs: 0, signal }));
    },

    async transact(operations, signal): Promise<TxnResult> {
      try {
        const body = operations.map((operation) => wire.txnOperation(operation, latest()));
        const written = operations.find(({ verb }) => !verb.startsWith('check-'));
        // A transaction without a write bypasses Raft, so a deposed Consul leader could answer it from outdated state.
        const mode = written === undefined ? { consistent: true } : {};
        const answer = await send('write to Consul', timeoutMs, signal, (common) =>
          client.transaction.create(body, { ...common, ...mode, operations: body }),
        );
        if (written !== undefined) secrets.require('write keys', written.key);
        return wire.txnDone(answer as unknown as wire.Answer);
      } catch (error) {
        const refusal = error instanceof ConsulError ? wire.txnRefusal(error) : null;
        if (refusal === null) throw error;
        return refusal;
      }
    },

    async registerNode({ name, address }, signal) {
      try {
        await put('register a node', '/catalog/register', {}, { Node: name, Address: address }, signal);
        return 'registered';
      } catch (error) {
        if (error instanceof ConsulError && error.statusCode === 403) return 'denied';
        throw error;
      }
    },

    async nodeNames(signal) {
      const answer: unknown = await send('list the nodes', timeoutMs, signal, (common) =>
        client.catalog.node.list({ ...common }),
      );
      const [, nodes] = answer as wire.Answer;
      return ((nodes ?? []) as readonly { readonly Node: string }[]).map(({ Node }) => Node);
    },

    async instanceIds(service, signal) {
      const answer: unknown = await send("list the service's instances", timeoutMs, signal, (common) =>
        client.health.service({ ...common, service }),
      );
      const [response] = answer as wire.Answer;
      return isFiltered(response) ? null : wire.instanceIds(answer as wire.Answer);
    },

    async hasSessions(node, signal) {
      const answer: unknown = await send("list a node's sessions", timeoutMs, signal, (common) =>
        client.session.node({ ...common, node }),
      );
      const [, sessions] = answer as wire.Answer;
      return Array.isArray(sessions) && sessions.length > 0;
    },

    async deregisterNode(name, signal) {
      await put('deregister a node', '/catalog/deregister', {}, { Node: name }, signal);
    },

    async createSession(spec, signal) {
      try {
        const response = await put('create a session', '/session/create', {}, wire.sessionBody(spec), signal);
        const id = wire.sessionId(response);
        secrets.require('renew the session', id);
        return id;
      } catch (error) {
        throw toTtlRefusal(error) ?? error;
      }
    },

    async renewSession(id, signal) {
      const first = await renew(id, signal);
      if (first === 'renewed') return first;
      // A server that has just started does not know its sessions for some milliseconds. It answers this read only when it does.
      await send('look up the session', timeoutMs, signal, (common) =>
        client.session.info(Object.assign({ id, consistent: true }, common)),
      );
      return renew(id, signal);
    },

    async destroySession(id, signal) {
      await send('destroy the session', timeoutMs, signal, (common) => client.session.destroy({ ...common, id }));
    },

    registerService: registrations.registerService,
    deregisterService: registrations.deregisterService,

    async localCheckIds(signal, only) {
      const answer: unknown = await send('list the checks', timeoutMs, signal, (common) =>
        client.agent.check.list({ ...common, filter: only === undefined ? '' : 'Status != passing' }),
      );
      const [, checks] = answer as wire.Answer;
      return Object.keys(checks ?? {});
    },

    async deregisterCheck(id, signal) {
      try {
        await put('deregister the check', `/agent/check/deregister/${encodeURIComponent(id)}`, {}, {}, signal);
      } catch (error) {
        if (!(error instanceof ConsulError && wire.isUnknownCheck(error))) throw error;
      }
    },

    async updateTtlCheck(checkId, status, output, signal) {
      const path = `/agent/check/update/${encodeURIComponent(checkId)}`;
      try {
        await put('report the check', path, {}, { Status: status, Output: output }, signal);
        return 'updated';
      } catch (error) {
        if (error instanceof ConsulError && wire.isUnknownCheck(error)) return 'unknown';
        throw error;
      }
    },

    async agentSetup(signal) {
      const what = "read the Consul agent's configuration";
      const answer: unknown = await send(what, timeoutMs, signal, (common) => client.agent.self(common as object));
      return wire.agentSetup(answer as wire.Answer);
    },

    async localServices(signal) {
      const [services, checks]: unknown[] = await Promise.all([
        send('list the services', timeoutMs, signal, (common) => client.agent.service.list({ ...common, filter: '' })),
        send('list the checks', timeoutMs, signal, (common) => client.agent.check.list({ ...common, filter: '' })),
      ]);
      return localServicesIn(services as wire.Answer, checks as wire.Answer);
    },

    async failedInstances(service, index, signal) {
      const blocking = index === 0 ? {} : { index: String(index), wait: `${healthWaitMs}ms` };
      const limitMs = healthWaitMs + healthWaitMs / 16 + timeoutMs;
      const answer: unknown = await send("read the service's health", limitMs, signal, (common) =>
        client.health.service(Object.assign({ service }, common, blocking)),
      );
      return wire.failedInstances(answer as wire.Answer);
    },

    credential: { ...combined([secrets, registrations]), refresh },
    secretsInUse: () => secrets.peek(),

    close() {
      clearTimeout(refreshTimer);
      client.destroy();
    },
  };
}

/** The options of every request. Through `ctx`, the package is aborted, and returns the response. */
interface Common {
  readonly dc?: string;
  readonly timeout: number;
  readonly ctx: EventEmitter;
}

/**
 * Runs one request with token, time limit and abort. Every failure is a ConsulError that says `what` could not be done,
 * without the token in it. A denied request had no effect, so it is repeated if the token has just been replaced.
 */
function sender(keeper: SecretKeeper, place: { readonly dc?: string }) {
  return async <T>(
    what: string,
    timeoutMs: number,
    signal: AbortSignal,
    request: (common: Common) => Promise<T>,
  ): Promise<T> => {
    const sendWith = async (secrets: ConsulSecrets): Promise<T> => {
      if (signal.aborted) throw new ConsulError(`cannot ${what}: canceled before the request was sent`, null);
      const ctx = Object.assign(new EventEmitter(), { includeResponse: true, secrets });
      const cancel = (): void => void ctx.emit('cancel');
      signal.addEventListener('abort', cancel, { once: true });
      try {
        return await request({ ...place, timeout: timeoutMs, ctx });
      } catch (error) {
        throw toConsulError(what, error, secrets.token);
      } finally {
        signal.removeEventListener('abort', cancel);
      }
    };
    const used = await keeper.get();
    return sendWith(used).catch(async (error: unknown) => {
      if (!(error instanceof ConsulError && error.statusCode === 403)) throw error;
      await waitAtMost(replacementMs, keeper.refresh());
      if (keeper.peek().token === used.token) throw error;
      return sendWith(keeper.peek());
    });
  };
}

/** The package builds a URL from the host: an IPv6 address needs its brackets there. */
function urlHost(host: string): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]` : host;
}

/** The parts of papi, the package below `consul`, that its types leave out. */
interface Papi {
  _put(request: object): Promise<IncomingMessage>;
  _ext(event: 'onRequest', extension: (request: PapiRequest, next: () => void) => void): void;
}

interface PapiRequest {
  req: RequestOptions;
  readonly ctx: { readonly secrets: ConsulSecrets };
  transport: { request(options: object): ClientRequest };
}

/**
 * If the connection is cut in the middle of an answer (Consul killed while it answers), papi waits forever for the
 * rest. This turns it into an error at once.
 */
function failWhenCut(request: PapiRequest, next: () => void): void {
  const { transport } = request;
  request.transport = {
    request(options) {
      const sent = transport.request(options);
      sent.once('response', (response) => {
        response.once('close', () => {
          if (!response.complete)
            sent.emit('error', new Error('the connection was closed before the response was complete'));
        });
      });
      return sent;
    },
  };
  next();
}
