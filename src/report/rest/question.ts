import type { IncomingHttpHeaders } from 'node:http';
import type { TlsOptions } from 'node:tls';
import type { Body } from '../http/body.ts';
import type { ForPage } from './page-request.ts';

/** Requests with these methods are open to everybody, and their answer depends on the target alone. */
export const readingMethods: readonly string[] = ['GET', 'HEAD', 'OPTIONS'];

/** A request, without its connection, as the thread that talks to clients hands it to the agent. */
export interface Question {
  readonly method: string;
  /** As the client wrote it: `/replica?lag=1MB`. */
  readonly target: string;
  readonly headers: Readonly<IncomingHttpHeaders>;
  /** The client's address; null = it has gone. */
  readonly client: string | null;
  /** Whether its connection came with a certificate that was verified. */
  readonly isCertified: boolean;
}

/** An answer as it is sent. */
export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

/** What the thread needs to begin. */
export interface FrontSettings {
  /** Identifies this thread, so that a late answer does not go to a client of its successor. */
  readonly thread: number;
  readonly listen: { readonly host: string; readonly port: number };
  /** Null = plain HTTP. */
  readonly tls: TlsOptions | null;
}

/** What the thread that talks to clients sends to the agent. `id` names a request. */
export type FromFront =
  | { readonly kind: 'listening'; readonly port: number }
  | { readonly kind: 'failed'; readonly code: string | null; readonly message: string }
  | { readonly kind: 'asked'; readonly id: string; readonly question: Question }
  /** Null = the client has gone. */
  | { readonly kind: 'body'; readonly id: string; readonly body: Body | null }
  /** Somebody looks at the page. */
  | { readonly kind: 'look' }
  /** The page could not be made: a bug. */
  | { readonly kind: 'page_failed'; readonly message: string };

/** What the agent sends to that thread. */
export type ToFront =
  | { readonly kind: 'reply'; readonly id: string; readonly reply: Reply }
  /** The client may change something: its body is read, and it may wait for the answer without a time limit. */
  | { readonly kind: 'read_body'; readonly id: string; readonly isNeeded: boolean }
  | { readonly kind: 'tls'; readonly tls: TlsOptions }
  | ForPage
  | { readonly kind: 'close' };
