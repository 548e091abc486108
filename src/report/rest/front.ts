import { createServer as createHttpServer, type IncomingMessage, type Server, type ServerOptions } from 'node:http';
import type { ServerResponse } from 'node:http';
import { createServer as createHttpsServer, Server as HttpsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { MessagePort } from 'node:worker_threads';
import { describeError } from '../../base/errors.ts';
import { hasBody, readBody, type Body } from '../http/body.ts';
import { ClientConnection, limitConnections } from './connection.ts';
import { isForPage } from './page-request.ts';
import {
  readingMethods,
  type FromFront,
  type FrontSettings,
  type Question,
  type Reply,
  type ToFront,
} from './question.ts';

/** A client that is slower than this with its request is not served: none may hold a connection for nothing. */
const limits = {
  headersTimeout: 3_000,
  requestTimeout: 10_000,
  keepAliveTimeout: 5_000,
  connectionsCheckingInterval: 3_000,
  maxHeaderSize: 16_384,
  // HAProxy's check with HTTP/1.1 has no Host, and an answer of 400 takes every server out of service.
  requireHostHeader: false,
} satisfies ServerOptions;
const mostConnections = 256;
/** A connection on which nothing happens for this long is cut. */
const idleTimeoutMs = 30_000;
const closingMs = 1_000;

const noPage: Reply = {
  status: 503,
  headers: { 'Content-Type': 'text/plain; charset=utf-8' },
  text: "the web page could not be loaded; see the agent's log\n",
};

interface Asked {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/**
 * Handles the clients of the REST interface: connections, TLS, HTTP, bodies, and clients that are slow or too many.
 * Only the agent can answer the requests; `port` leads to it. This runs in a thread of its own, so that clients take no
 * time from the thread that keeps the lease.
 */
export function openFront(port: MessagePort, { thread, listen, tls }: FrontSettings): void {
  const tell = (message: FromFront): void => port.postMessage(message);
  const inquiries = new Inquiries(thread, tell);
  // Loading the page's code takes time, and health checks come first.
  const failed = (message: string): void => tell({ kind: 'page_failed', message });
  const page = import('./page-server.ts')
    .then(({ PageServer }) => new PageServer({ look: () => tell({ kind: 'look' }), failed }))
    .catch((error: unknown) => {
      // Health checks pass through this thread, so a missing file of the page must not end it.
      failed(`the web page could not be loaded: ${describeError(error)}`);
      return null;
    });

  const server: Server = tls === null ? createHttpServer(limits) : createHttpsServer({ ...limits, ...tls });
  server.setTimeout(idleTimeoutMs);
  server.on('connection', limitConnections(mostConnections));
  putBetween(server, tls === null ? 'connection' : 'secureConnection');
  server.on('clientError', refuseMalformed);
  server.on('error', ({ code, message }: NodeJS.ErrnoException) =>
    tell({ kind: 'failed', code: code ?? null, message }),
  );
  server.on('request', (request, response) => {
    const ask = (): Promise<void> =>
      new Promise((resolve) => {
        response.once('close', resolve);
        if (!isForPage(request)) inquiries.ask({ request, response });
        else
          void page.then(async (ready) => {
            if (ready === null) send({ request, response }, noPage);
            else await ready.answer(request, response);
          });
      });
    connectionOf(request).inTurn(request, ask);
  });
  server.listen(listen.host === '*' ? { port: listen.port } : listen, () =>
    tell({ kind: 'listening', port: (server.address() as AddressInfo).port }),
  );

  port.on('message', (message: ToFront) => {
    switch (message.kind) {
      case 'reply':
        inquiries.answer(message.id, message.reply);
        return;
      case 'read_body': {
        const { id, isNeeded } = message;
        void bodyOf(inquiries.requestOf(id), isNeeded).then((body) => tell({ kind: 'body', id, body }));
        return;
      }
      case 'tls':
        if (server instanceof HttpsServer) server.setSecureContext(message.tls);
        return;
      case 'seen':
      case 'sample':
      case 'lines':
        void page.then((ready) => ready?.take(message));
        return;
      case 'close':
        void Promise.all([close(server), page.then((ready) => ready?.close())]).then(() => port.close());
    }
  });
}

/** The requests that the agent has not answered yet, and the clients that wait for them. */
class Inquiries {
  readonly #thread: number;
  readonly #tell: (message: FromFront) => void;
  readonly #asked = new Map<string, readonly Asked[]>();
  /**
   * For each URL that is being read: the clients that have asked for it since. They get the next answer, because no
   * answer may be older than its request.
   */
  readonly #reading = new Map<string, Asked[]>();
  #lastNumber = 0;

  constructor(thread: number, tell: (message: FromFront) => void) {
    this.#thread = thread;
    this.#tell = tell;
  }

  ask(client: Asked): void {
    const { method = '', url = '' } = client.request;
    if (!readingMethods.includes(method)) {
      const id = this.#send([client]);
      client.response.once('close', () => this.#asked.delete(id));
      return;
    }
    const others = this.#reading.get(url);
    if (others === undefined) this.#read(url, [client]);
    else others.push(client);
  }

  answer(id: string, reply: Reply): void {
    const clients = this.#asked.get(id) ?? [];
    this.#asked.delete(id);
    for (const client of clients) send(client, reply);
    const { method = '', url = '' } = clients[0]?.request ?? {};
    if (!readingMethods.includes(method)) return;
    const next = this.#reading.get(url) ?? [];
    if (next.length === 0) this.#reading.delete(url);
    else this.#read(url, next);
  }

  requestOf(id: string): IncomingMessage | undefined {
    return this.#asked.get(id)?.[0]?.request;
  }

  #read(url: string, clients: readonly Asked[]): void {
    this.#reading.set(url, []);
    this.#send(clients);
  }

  #send(clients: readonly Asked[]): string {
    const id = `${this.#thread}.${(this.#lastNumber += 1)}`;
    this.#asked.set(id, clients);
    const [first] = clients;
    if (first !== undefined) this.#tell({ kind: 'asked', id, question: questionOf(first.request) });
    return id;
  }
}

/** Puts a ClientConnection between each socket and what Node does with it. */
function putBetween(server: Server, event: 'connection' | 'secureConnection'): void {
  const [serve] = server.listeners(event);
  server.off(event, serve as () => void);
  server.on(event, (socket: Socket) => serve?.call(server, new ClientConnection(socket)));
}

function connectionOf(request: IncomingMessage): ClientConnection {
  return request.socket as unknown as ClientConnection;
}

function questionOf(request: IncomingMessage): Question {
  const { socket } = connectionOf(request);
  return {
    method: request.method ?? 'GET',
    target: request.url ?? '/',
    headers: request.headers,
    client: socket.remoteAddress ?? null,
    isCertified: socket instanceof TLSSocket && socket.authorized,
  };
}

/** Null = the client has gone. */
async function bodyOf(request: IncomingMessage | undefined, isNeeded: boolean): Promise<Body | null> {
  if (request === undefined) return null;
  try {
    const body: Body = isNeeded || hasBody(request) ? await readBody(request) : { kind: 'read', text: '' };
    // A command is answered when it is done, and the client sends nothing until then.
    connectionOf(request).setTimeout(0);
    return body;
  } catch {
    // The client has gone while its body was read, which is not an error.
    return null;
  }
}

function send({ request, response }: Asked, { status, headers, text }: Reply): void {
  if (response.closed) return;
  const hasText = !['OPTIONS', 'HEAD'].includes(request.method ?? '');
  connectionOf(request).setTimeout(idleTimeoutMs);
  if (!request.complete) connectionOf(request).discardInput();
  response.writeHead(status, {
    'Content-Length': request.method === 'OPTIONS' ? 0 : Buffer.byteLength(text),
    // The unread rest of the request would be taken for the next request.
    ...(request.complete ? {} : { Connection: 'close' }),
    ...headers,
  });
  response.end(hasText ? text : undefined);
}

const refusals: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/** A request that is not HTTP, or comes too slowly, gets a short answer, and its connection is closed. */
function refuseMalformed(
  error: NodeJS.ErrnoException,
  socket: Pick<Socket, 'writable' | 'write' | 'destroySoon'>,
): void {
  if (socket.writable) {
    const line = refusals[error.code ?? ''] ?? '400 Bad Request';
    socket.write(`HTTP/1.1 ${line}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
  }
  socket.destroySoon();
}

/** Lets requests that are being answered finish for a second, and cuts the rest. */
async function close(server: Server): Promise<void> {
  await new Promise<void>((resolve) => {
    const cut = setTimeout(() => server.closeAllConnections(), closingMs);
    // This also ends connections on which nothing is asked at the moment.
    server.close(() => {
      clearTimeout(cut);
      resolve();
    });
  });
}
