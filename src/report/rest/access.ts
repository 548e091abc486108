import { createHash, timingSafeEqual } from 'node:crypto';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import type { RestConfig } from '../../config/sections/restapi.ts';
import { hostIn, isAllowed, type Allowlist } from '../http/allowlist.ts';
import { refusal, type Answer } from '../http/answer.ts';
import type { Question } from './question.ts';

/** Who may change something: HTTP basic authentication. */
export interface BasicCredentials {
  readonly username: string;
  readonly password: string;
}

/** What a request has to satisfy to change something. */
export interface Access {
  /** Null = everybody. */
  readonly credentials: BasicCredentials | null;
  readonly allowlist: Allowlist;
  /** Only with a certificate that was verified when the connection was made. */
  readonly needsCertificate: boolean;
}

export function accessOf(restapi: RestConfig): Access {
  return {
    credentials: restapi.authentication,
    allowlist: { entries: restapi.allowlist, includeMembers: restapi.allowlistIncludeMembers },
    needsCertificate: restapi.tls !== null && restapi.tls.verifyClient !== 'none',
  };
}

/**
 * The rules for requests between members. Without a password or a certificate, the address must be a member's, because
 * such a request can keep this member from leading. An agent that has just been started while Consul is unreachable
 * knows no member yet.
 */
export function accessOfAgents(access: Access, isAnyKnown: boolean): Access {
  const isProved = access.credentials !== null || access.needsCertificate;
  return { ...access, allowlist: { ...access.allowlist, includeMembers: !isProved && isAnyKnown } };
}

/** Whether everybody who reaches `host` from another machine may change the cluster configuration, and so run commands. */
export function isOpenToAll({ credentials, allowlist, needsCertificate }: Access, host: string): boolean {
  const isLimited = allowlist.entries.length > 0 || allowlist.includeMembers;
  return credentials === null && !needsCertificate && !isLimited && !isLoopback(host);
}

/** Why the request may not change anything, as the answer to it; null = it may. Patroni's order: address, certificate, password. */
export async function refuseAccess(
  { credentials, allowlist, needsCertificate }: Access,
  question: Question,
  memberUrls: readonly string[],
): Promise<Answer | null> {
  const { client, isCertified, headers, method } = question;
  if (isOfAnotherSite(question, memberUrls)) return refusal(403, 'cross-site requests may not make changes');
  // Other types of content a browser also posts for a page of another site, without asking first.
  const isJson = /^application\/json\b/i.test(headers['content-type'] ?? '');
  if (headers.origin !== undefined && method === 'POST' && !isJson)
    return refusal(415, 'requests from a browser must have the content type application/json');
  if (!(await isAllowed(allowlist, client ?? undefined, memberUrls))) return refusal(403, 'Access is denied');
  if (needsCertificate && !isCertified) return refusal(403, 'client certificate required');
  if (credentials === null || mayChange(credentials, headers.authorization)) return null;
  const error = headers.authorization === undefined ? 'no auth header received' : 'not authenticated';
  return { ...refusal(401, error), headers: { 'WWW-Authenticate': 'Basic realm="slotkeeper"' } };
}

/**
 * Whether a browser sends this for a page of another site. For requests that change something, a browser names the
 * page's origin; other clients do not. Any site can give this address a name of its own, and then its pages seem to
 * come from here. So the name has to be known. On this machine itself, nobody else has a reason to use an unknown name.
 */
function isOfAnotherSite({ headers, client }: Question, memberUrls: readonly string[]): boolean {
  const { origin, host = '' } = headers;
  if (origin === undefined) return host !== '' && isLoopback(client ?? '') && !isOurName(`http://${host}`, memberUrls);
  if (!URL.canParse(origin)) return true;
  const page = new URL(origin);
  const asked = `${page.protocol}//${host}`;
  return !URL.canParse(asked) || new URL(asked).host !== page.host || !isOurName(asked, memberUrls);
}

/** A name that a stranger can register contains a dot. */
function isOurName(url: string, memberUrls: readonly string[]): boolean {
  const [name = ''] = hostIn(url);
  const ours = [hostname().toLowerCase(), ...memberUrls.flatMap(hostIn)];
  return isIP(name) !== 0 || !name.includes('.') || ours.includes(name);
}

function isLoopback(host: string): boolean {
  return /^(?:localhost|(?:::ffff:)?127\.[0-9.]+|::1)$/i.test(host);
}

/**
 * Whether an `Authorization` header carries these credentials. What is compared are digests of one length, so that the
 * time of the answer tells neither the length nor the first letters of what would be right.
 */
function mayChange(credentials: BasicCredentials, authorization: string | undefined): boolean {
  const given = /^Basic ([A-Za-z0-9+/=]+)$/i.exec(authorization ?? '')?.[1] ?? '';
  const wanted = `${credentials.username}:${credentials.password}`;
  return timingSafeEqual(digest(Buffer.from(given, 'base64')), digest(Buffer.from(wanted, 'utf8')));
}

function digest(bytes: Buffer): Buffer {
  return createHash('sha256').update(bytes).digest();
}
