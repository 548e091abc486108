import { describeError } from '../../base/errors.ts';
import { memberHeader } from '../../peer/member-rest.ts';
import type { AgentEvent } from '../event/event.ts';
import { redactOutput } from '../../base/redact.ts';
import { accessOfAgents, refuseAccess, type Access } from './access.ts';
import { refusal, type Answer, type AnswerContext } from '../http/answer.ts';
import type { Body } from '../http/body.ts';
import { readingMethods, type Question, type Reply } from './question.ts';
import { commandPaths, type Change, type Resource, type WritingMethod } from './routes.ts';

export interface HandlerOptions {
  readonly resources: ReadonlyMap<string, Resource>;
  /** Null = no turn has happened yet. */
  readonly moment: () => AnswerContext | null;
  /** Asked for each request: it changes when the agent's file is read again. */
  readonly policy: () => RequestPolicy;
  readonly report: (event: AgentEvent) => void;
}

/** What applies to every request. */
export interface RequestPolicy {
  /** Who may change something. */
  readonly access: Access;
  /** What every answer has besides its own headers. */
  readonly extraHeaders: Readonly<Record<string, string>>;
}

/** Has the request's body read; null = the client has gone. */
export type ReadBody = (isNeeded: boolean) => Promise<Body | null>;

/** Answers one request, whatever is in it; null = its client has gone. Never rejects. */
export async function handle(options: HandlerOptions, question: Question, readBody: ReadBody): Promise<Reply | null> {
  const { method } = question;
  const { path, query } = placeOf(question.target);
  try {
    const answer = await answerTo(options, question, { method, path, query }, readBody);
    return answer === null ? null : replyOf(options, answer);
  } catch (error) {
    options.report({ kind: 'rest_request_failed', method, path: shown(path), message: describeError(error) });
    return replyOf(options, refusal(500, "internal error in slotkeeper; see the agent's log"));
  }
}

interface Asked {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
}

/**
 * What a request's target names. Load balancers send health checks with a whole URI, or with a slash too many, and Patroni
 * answers them. Not `new URL`: it throws on targets such as `//`.
 */
function placeOf(target: string): Pick<Asked, 'path' | 'query'> {
  const [place = '', query = ''] = target.replace(/^https?:\/\/[^/?]*/i, '').split('?', 2);
  const names = place.split('/').filter((name) => name !== '');
  return { path: `/${names.join('/')}`, query: new URLSearchParams(query) };
}

async function answerTo(
  options: HandlerOptions,
  question: Question,
  asked: Asked,
  readBody: ReadBody,
): Promise<Answer | null> {
  const { method, path, query } = asked;
  const resource = options.resources.get(path);
  if (resource === undefined) {
    return commandPaths.includes(path)
      ? refusal(501, 'not available in this mode: another tool promotes and restarts the servers of this cluster')
      : refusal(404, 'no such path');
  }
  if (readingMethods.includes(method)) {
    if (resource.read === undefined) return notAllowed(resource);
    const moment = options.moment();
    return moment === null ? refusal(503, 'the agent has just started') : resource.read(moment, query);
  }
  if (!isWriting(method)) return refusal(501, 'unknown method');
  const change = resource.write?.[method];
  return change === undefined ? notAllowed(resource) : write(options, question, asked, change, readBody);
}

async function write(
  { policy, moment, report }: HandlerOptions,
  question: Question,
  { method, path }: Asked,
  change: Change,
  readBody: ReadBody,
): Promise<Answer | null> {
  const { client } = question;
  const { access } = policy();
  const known = memberUrls(moment());
  const asked = change.isForAgents === true ? accessOfAgents(access, known.length > 0) : access;
  const refused = await refuseAccess(asked, question, known);
  if (refused !== null) {
    report({ kind: 'rest_access_refused', method, path, client });
    return refused;
  }
  const body = await readBody(change.needsBody);
  if (body === null) return null;
  if (body.kind === 'refused') return body.answer;
  const now = moment();
  if (now === null) return refusal(503, 'the agent has just started');
  const answer = refuseForAnother(question, now) ?? (await change.make(now, body.text));
  // Agents ask each other every second, so successful requests are not reported.
  if (change.isForAgents === true && answer.status === 200) return answer;
  if (path !== '/config') report({ kind: 'command_answered', method, path, client, status: answer.status });
  else if (answer.status === 200) report({ kind: 'config_written', method, client });
  return answer;
}

/**
 * An address can lead to another member than before, and a page from the former member then talks to the new one. A
 * command for one member, such as to remove its data, must not reach another.
 */
function refuseForAnother({ headers }: Question, { turn: { view } }: AnswerContext): Answer | null {
  const wanted = headers[memberHeader];
  const { name } = view.self;
  if (wanted === undefined || wanted === encodeURIComponent(name)) return null;
  return refusal(
    409,
    `the request was meant for another member, but this address now reaches ${name}; nothing was done. Reload and try again`,
  );
}

function memberUrls(moment: AnswerContext | null): readonly string[] {
  const keys = moment?.turn.view.consul.keys ?? null;
  const members = [...(keys?.members.values() ?? [])].flatMap(({ value }) => value?.apiUrl ?? []);
  // Members whose keys are gone from Consul may still ask.
  return [...members, ...(keys?.failsafe?.value?.values() ?? [])];
}

function isWriting(method: string): method is WritingMethod {
  return ['PATCH', 'PUT', 'POST', 'DELETE'].includes(method);
}

function notAllowed({ read, write }: Resource): Answer {
  const methods = [...(read === undefined ? [] : readingMethods), ...Object.keys(write ?? {})];
  return { ...refusal(405, 'method not allowed for this path'), headers: { Allow: methods.join(', ') } };
}

function replyOf({ policy }: HandlerOptions, { status, body, contentType, headers, isVerbatim }: Answer): Reply {
  const text = typeof body === 'string' ? body : `${JSON.stringify(body)}\n`;
  return {
    status,
    headers: {
      'Content-Type': contentType ?? 'application/json',
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
      ...policy().extraHeaders,
      ...headers,
    },
    text: isVerbatim === true ? text : redactOutput(text),
  };
}

/** A path from outside, in a form that is safe in a log. */
function shown(path: string): string {
  return JSON.stringify(path.slice(0, 100)).slice(1, -1);
}
