import { request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { describeError } from '../base/errors.ts';
import { withTimeout } from '../base/with-timeout.ts';
import type { RestAccess } from '../config/sections/ctl.ts';
import { loadOnce, type Rotating } from '../credentials/rotating.ts';
import type { TlsMaterial } from '../credentials/tls.ts';
import { lookup } from '../names/lookup.ts';
import { peerTls } from './tls.ts';

export interface MemberAccess extends RestAccess {
  /** The TLS files as a long-running program keeps them; absent = they are read for each request. */
  readonly tls?: Rotating<TlsMaterial>;
}

export interface MemberReply {
  readonly status: number;
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
}

export interface MemberRequest {
  readonly method: 'GET' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: Readonly<Record<string, unknown>>;
  readonly timeoutMs: number;
  /** The member that this is for. If the address leads to another member, that one refuses the request. */
  readonly member?: string;
}

/** Names that member, URL-encoded. Without it, the request is for the member that answers, as with Patroni. */
export const memberHeader = 'slotkeeper-member';

/** A member's REST interface could not be reached, or did not answer. */
export class MemberError extends Error {
  override readonly name = 'MemberError';
}

/**
 * Asks a member, whose key says where its REST interface is (`apiUrl`, with or without a path). Throws MemberError; what
 * the member refuses is a reply.
 */
export async function askMember(
  access: MemberAccess,
  apiUrl: string,
  asked: MemberRequest,
  signal: AbortSignal,
): Promise<MemberReply> {
  if (!URL.canParse(apiUrl)) throw new MemberError(`the member's api_url is not a URL: ${JSON.stringify(apiUrl)}`);
  const url = new URL(asked.path, apiUrl);
  const body = asked.body === undefined ? null : JSON.stringify(asked.body);
  const options: RequestOptions = {
    method: asked.method,
    signal: withTimeout(signal, asked.timeoutMs),
    agent: false,
    lookup,
    headers: {
      ...(body === null ? {} : { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) }),
      ...(asked.member === undefined ? {} : { [memberHeader]: encodeURIComponent(asked.member) }),
      ...authorization(access),
    },
    ...(url.protocol === 'https:' ? { ...(await materialOf(access)), rejectUnauthorized: !access.insecure } : {}),
  };
  try {
    return await new Promise<MemberReply>((resolve, reject) => {
      const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
      const request = send(url, options, (response) => {
        const { statusCode: status = 0, headers } = response;
        text(response).then((content) => resolve({ status, text: content, headers }), reject);
      });
      // The answer to a restart may take minutes, in which the host can die.
      request.setSocketKeepAlive(true, 10_000);
      request.on('error', reject);
      request.end(body ?? undefined);
    });
  } catch (error) {
    throw new MemberError(`${url.origin} does not answer: ${describeError(error)}`, { cause: error });
  }
}

function authorization({ credentials }: RestAccess): Readonly<Record<string, string>> {
  if (credentials === null) return {};
  const pair = Buffer.from(`${credentials.username}:${credentials.password}`, 'utf8').toString('base64');
  return { Authorization: `Basic ${pair}` };
}

function materialOf(access: MemberAccess): Promise<TlsMaterial> {
  return (access.tls?.get() ?? loadOnce(peerTls(access))).catch((error: unknown) => {
    throw new MemberError(describeError(error));
  });
}
