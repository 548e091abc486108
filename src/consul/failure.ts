import type { IncomingMessage } from 'node:http';
import { describeError } from '../base/errors.ts';
import { ConsulError, PartialReadError, TtlRefusedError } from './port.ts';

const pattern = /Invalid Session TTL '[^']*', must be between \[([^=\]]+)=([^\]]+)\]/i;

const secondsPer: Readonly<Record<string, number>> = {
  h: 3600,
  m: 60,
  s: 1,
  ms: 1e-3,
  us: 1e-6,
  µs: 1e-6,
  μs: 1e-6,
  ns: 1e-9,
};

const maxText = 400;

/**
 * An error of the package `consul` as a ConsulError: "cannot <what>: <status and Consul's own words, or the network's>".
 * The original is not kept as the cause: it carries the request, and with it the token, into whatever prints it.
 */
export function toConsulError(what: string, error: unknown, token: string | null): ConsulError {
  if (error instanceof ConsulError) return error;
  const response = responseOf(error);
  const statusCode = response?.statusCode ?? null;
  const why =
    statusCode === null
      ? withoutPrefix(describeError(error))
      : `Consul returned ${statusCode} ${bodyText(response?.body)}`;
  return new ConsulError(`cannot ${what}: ${withoutToken(why, token).trim().slice(0, maxText)}`, statusCode);
}

/** The error as a TtlRefusedError if Consul refused the session's TTL; null otherwise. */
export function toTtlRefusal(error: unknown): TtlRefusedError | null {
  const bounds = error instanceof ConsulError ? ttlBounds(error.message) : null;
  if (!(error instanceof ConsulError) || bounds === null) return null;
  return new TtlRefusedError(error.message, bounds.minSeconds, bounds.maxSeconds);
}

/** An explanation if Consul refused `prefix` as the path of a URL; null otherwise. Transactions have their keys in the body. */
export function toKeyRefusal(error: unknown, prefix: string): ConsulError | null {
  if (!(error instanceof ConsulError) || !/invalid key name/i.test(error.message)) return null;
  return new ConsulError(
    `cannot read the keys: Consul refuses the key prefix ${JSON.stringify(prefix)} as an invalid key name; ` +
      'Consul 1.21.5 allows only ASCII letters, digits and ,_./-?&= in it, so upgrade Consul, or choose another scope or namespace',
    error.statusCode,
  );
}

/** Consul reports a missing permission with several statuses, so only its text identifies one. */
export function isAccessDenied(error: unknown): boolean {
  if (error instanceof PartialReadError || isTokenUnknown(error)) return true;
  return error instanceof ConsulError && /permission denied/i.test(error.message);
}

export function isTokenUnknown(error: unknown): boolean {
  return error instanceof ConsulError && /ACL not found/i.test(error.message);
}

/** Whether the same request may succeed later: there was no answer, a server failed, or a rate limit was exceeded (429). */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof ConsulError)) return false;
  return error.statusCode === null || error.statusCode === 429 || error.statusCode >= 500;
}

type Response = IncomingMessage & { readonly body?: unknown };

function responseOf(error: unknown): Response | undefined {
  if (!(error instanceof Error) || !('response' in error)) return undefined;
  const { response } = error;
  // A cut connection leaves a response without an end: that is no answer.
  return typeof response === 'object' && 'isResponse' in error ? (response as Response) : undefined;
}

/** Consul answers errors in plain text, a refused transaction as JSON with the reasons in it. */
function bodyText(body: unknown): string {
  if (typeof body === 'string') return body.replaceAll(/\s+/g, ' ');
  if (Buffer.isBuffer(body)) return body.toString('utf8').replaceAll(/\s+/g, ' ');
  return body === undefined ? '' : reasonsOf(body).join('; ');
}

function reasonsOf(body: unknown): string[] {
  const errors = (body as { Errors?: unknown } | null)?.Errors;
  if (!Array.isArray(errors)) return [];
  return errors.map((error: { What?: unknown } | null) =>
    typeof error?.What === 'string' ? error.What : 'no reason given',
  );
}

/** The package puts its own name and that of its function in front of what the network said. */
function withoutPrefix(text: string): string {
  return text.replace(/^consul: (?:[A-Za-z.]+: )?/, '');
}

function withoutToken(text: string, token: string | null): string {
  return token === null || token === '' ? text : text.replaceAll(token, '<token>');
}

/**
 * The bounds in Consul's refusal of a session TTL, in seconds; null when `text` is something else. The answer is the
 * only place where the minimum can be read (`agent/self` does not carry it). Through a client agent the words come with
 * a prefix (`rpc error making call: …`), so they are looked for anywhere in the text.
 */
export function ttlBounds(text: string): { readonly minSeconds: number; readonly maxSeconds: number } | null {
  const match = pattern.exec(text);
  const minSeconds = durationSeconds(match?.[1] ?? '');
  const maxSeconds = durationSeconds(match?.[2] ?? '');
  return minSeconds === null || maxSeconds === null ? null : { minSeconds, maxSeconds };
}

/** A duration as Go prints it (`10s`, `24h0m0s`, `1m30s`, `1.5s`), in seconds; null when the text is not one. */
export function durationSeconds(text: string): number | null {
  const part = /([0-9]+(?:\.[0-9]+)?)(h|ms|us|µs|μs|ns|m|s)/y;
  let seconds = 0;
  while (part.lastIndex < text.length) {
    const match = part.exec(text);
    const factor = secondsPer[match?.[2] ?? ''];
    if (match === null || factor === undefined) return null;
    seconds += Number(match[1]) * factor;
  }
  return text === '' ? null : seconds;
}
