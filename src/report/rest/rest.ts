import type { TlsOptions } from 'node:tls';
import type { Turn } from '../../agent/plan/plan.ts';
import type { Clock } from '../../base/clock.ts';
import { redact } from '../../base/redact.ts';
import type { AgentEvent } from '../event/event.ts';
import type { AnswerContext } from '../http/answer.ts';
import type { Body } from '../http/body.ts';
import { currentKeys, type Line, sampleOf, seenOf } from '../page/seen.ts';
import { wordsOf } from '../words/wording.ts';
import { isOpenToAll } from './access.ts';
import type { CommandTools } from './command.ts';
import { followMoments } from './following.ts';
import { type Asking, FrontError, keepFront, type StartFront, startFrontThread } from './front-port.ts';
import { handle, type RequestPolicy } from './handler.ts';
import { withFewRefusals } from './refusals.ts';
import { type RouteOptions, routes } from './routes.ts';

export interface RestOptions extends Omit<RouteOptions, 'commands'>, RequestPolicy {
  readonly listen: { readonly host: string; readonly port: number };
  /** Patroni's API runs with the same settings. Absent = false. */
  readonly isInherited?: boolean;
  /** As `loadTls` reads it; null = plain HTTP. */
  readonly tls: TlsOptions | null;
  /** The key `failover`, and the way for requests into the agent's loop; null = slotkeeper observes. */
  readonly commands: Pick<CommandTools, 'failoverKey' | 'ask' | 'copyObstacle'> | null;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly report: (event: AgentEvent) => void;
}

/** The agent's HTTP server. It answers from the newest turn that it was shown, so it is never slower when Consul is. */
export interface RestServer {
  readonly url: string;
  /** From now on answers are made from this turn. */
  show(turn: Turn): void;
  /** Shows the event on the page, unless it is of interest only to developers. */
  tell(event: AgentEvent, member: string): void;
  /** Applies this policy to every further request. */
  adopt(policy: RequestPolicy): void;
  /** With HTTPS, uses these certificates for every further connection. */
  adoptTls(tls: TlsOptions): void;
  /** Stops listening, lets requests that are being answered finish for a second, and cuts the rest. */
  close(): Promise<void>;
}

/** How often the page's charts get a point. */
const sampleEveryMs = 15_000;

/** The server cannot listen where it should. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
}

/**
 * Starts the server; resolves when it listens. Rejects with ListenError. Clients are talked to in a thread of their own;
 * here one request is answered in each round of the event loop, so that nothing else ever waits for more than one answer.
 */
export async function openRest(options: RestOptions, startFront: StartFront = startFrontThread): Promise<RestServer> {
  let newest: { readonly turn: Turn; readonly turnAtMs: number } | null = null;
  const { clock } = options;
  const report = withFewRefusals(options.report);
  const moment = (): AnswerContext | null =>
    newest === null ? null : { ...newest, nowMs: clock.monotonicMs(), nowWallMs: clock.wallMs() };
  const following = followMoments(moment);
  let lastId = 0;
  const nextId = (): number => (lastId += 1);
  const { consul } = options.config;
  const commands = options.commands === null ? null : { ...options.commands, consul, nextId, following };
  let policy: RequestPolicy = options;
  const handlerOptions = { resources: routes({ ...options, commands }), moment, policy: () => policy, report };

  const bodies = new Map<string, (body: Body | null) => void>();
  const answer = async ({ id, question }: Extract<Asking, { kind: 'asked' }>): Promise<void> => {
    const readBody = (isNeeded: boolean): Promise<Body | null> =>
      new Promise((resolve) => {
        bodies.set(id, resolve);
        front.send({ kind: 'read_body', id, isNeeded });
      });
    const reply = await handle(handlerOptions, question, readBody);
    if (reply !== null) front.send({ kind: 'reply', id, reply });
  };
  const inTurn = oneEachRound();
  const tellPage = (): void => {
    const now = moment();
    const { access, extraHeaders } = policy;
    const needsPassword = access.credentials !== null;
    const proof = { needsPassword, needsCertificate: access.needsCertificate, hasCommands: commands !== null };
    const seen = now === null ? null : seenOf(now, needsPassword || access.needsCertificate ? proof : null);
    front.send({ kind: 'seen', seen, extraHeaders });
  };
  const take = (message: Asking): void =>
    inTurn(() => {
      switch (message.kind) {
        case 'asked':
          void answer(message);
          return;
        case 'body':
          bodies.get(message.id)?.(message.body);
          bodies.delete(message.id);
          return;
        case 'look':
          tellPage();
          return;
        case 'page_failed':
          report({ kind: 'rest_request_failed', method: 'GET', path: '/', message: redact(message.message) });
      }
    });
  const lost = (error: FrontError): void => {
    for (const gone of bodies.values()) gone(null);
    bodies.clear();
    report({ kind: 'rest_interrupted', why: redact(error.message) });
  };
  const { listen, tls } = options;
  const front = await keepFront(startFront, { listen, tls }, { take, lost }).catch((error: unknown) => {
    throw error instanceof FrontError ? listenError(error, `${listen.host}:${listen.port}`) : error;
  });
  const url = urlOf(front.port, options);
  report({ kind: 'rest_listening', url });
  const reportIfOpen = (): void => {
    if (isOpenToAll(policy.access, listen.host))
      report({ kind: 'rest_open', url, ...(options.isInherited === true ? { isInherited: true } : {}) });
  };
  reportIfOpen();
  let sampledAtMs = -Infinity;
  /** One turn can log a line for every slot. They share a message. */
  const lines: Line[] = [];
  return {
    url,
    show: (turn) => {
      const nowMs = clock.monotonicMs();
      newest = { turn, turnAtMs: nowMs };
      following.shown();
      if (nowMs - sampledAtMs < sampleEveryMs) return;
      sampledAtMs = nowMs;
      front.send({ kind: 'sample', sample: sampleOf(currentKeys(turn.view), clock.wallMs()) });
    },
    tell: (event, member) => {
      const { level, text } = wordsOf(event, member);
      if (level === 'debug') return;
      if (lines.length === 0) queueMicrotask(() => front.send({ kind: 'lines', lines: lines.splice(0) }));
      lines.push({ atWallMs: clock.wallMs(), level, text, code: event.kind });
    },
    adopt: (wanted) => {
      policy = wanted;
      reportIfOpen();
    },
    adoptTls: (newTls) => {
      if (tls !== null) front.adopt(newTls);
    },
    close: () => {
      following.end();
      return front.close();
    },
  };
}

/** Runs tasks in order, one in each round of the event loop, so that other work can run between them. */
function oneEachRound(): (task: () => void) => void {
  const waiting: (() => void)[] = [];
  const next = (): void => {
    const task = waiting.shift();
    if (waiting.length > 0) setImmediate(next);
    task?.();
  };
  return (task) => {
    waiting.push(task);
    if (waiting.length === 1) setImmediate(next);
  };
}

const listenHints: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use, possibly by another agent or Patroni',
  EADDRNOTAVAIL: 'the address does not belong to this host',
  EACCES: 'permission denied',
};

function listenError(error: FrontError, place: string): ListenError {
  const hint = listenHints[error.code ?? ''] ?? error.message;
  return new ListenError(`the REST server cannot listen on ${place}: ${hint} (setting restapi.listen)`, {
    cause: error,
  });
}

function urlOf(port: number, { listen, tls }: RestOptions): string {
  const host = listen.host.includes(':') ? `[${listen.host}]` : listen.host;
  return `${tls === null ? 'http' : 'https'}://${host}:${port}`;
}
