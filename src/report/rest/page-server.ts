import type { IncomingMessage, ServerResponse } from 'node:http';
import { assessmentFrom } from '../../agent/plan/outlook.ts';
import { describeError } from '../../base/errors.ts';
import { documentOf, type Section, sectionsOf, titleOf, waitingDocument } from '../page/page.ts';
import { runbookPage } from '../page/runbook-page.ts';
import type { Line, Sample, Seen } from '../page/seen.ts';
import { type PageFile, readPageFiles } from './page-files.ts';
import { type ForPage, pathOf } from './page-request.ts';

/** The page may load only what this agent serves, and may contain no scripts or styles itself. */
const policy = [
  "default-src 'none'",
  ...["script-src 'self'", "style-src 'self'", "img-src 'self'", "connect-src 'self'"],
  ...["base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"],
].join('; ');

/** One each 15 s makes an hour. */
const mostSamples = 240;
const mostLines = 100;
const lookEveryMs = 1_000;
/** An agent that needs longer than this hangs. */
const answerMs = 5_000;
const aliveEveryMs = 5_000;
const htmlType = 'text/html; charset=utf-8';
/** Anybody may read, and each reader costs memory. */
const mostReaders = 32;

interface Page {
  readonly seen: Seen;
  readonly sections: readonly Section[];
}

export interface AgentOfPage {
  /** Makes the agent send its present state. */
  readonly look: () => void;
  /** The page could not be made, which is a bug. Reported once. */
  readonly failed: (message: string) => void;
}

/**
 * The page for people, and the stream that keeps it up to date. The agent is asked for its data only while somebody
 * looks at the page. The page is made here, in the thread that talks to clients, and at most once a second.
 */
export class PageServer {
  readonly #agent: AgentOfPage;
  readonly #files = readPageFiles();
  readonly #samples: Sample[] = [];
  #lines: Line[] = [];
  readonly #waiting = new Set<(seen: Seen | null) => void>();
  readonly #readers = new Set<ServerResponse>();
  /** Readers that get every section next, because they have missed changes: since their page was made, or while they were too slow. */
  readonly #newcomers = new Set<ServerResponse>();
  /** What each section was when it was last sent. */
  readonly #sent = new Map<string, string>();
  #headers: Readonly<Record<string, string>> = {};
  #newest: { readonly untilMs: number; readonly page: Promise<Page | null> } | null = null;
  #runbook: string | null = null;
  #timer: NodeJS.Timeout | null = null;
  #aliveAtMs = 0;
  #isTelling = false;
  #hasFailed = false;

  constructor(agent: AgentOfPage) {
    this.#agent = agent;
  }

  /** Never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = pathOf(request.url ?? '');
    const file = this.#files.get(path);
    if (path === '/page/live' && request.method === 'GET') this.#begin(request, response);
    else if (path === '/') this.#send(request, response, await this.#document());
    else if (path === '/runbook')
      this.#send(request, response, { status: 200, type: htmlType, content: (this.#runbook ??= runbookPage()) });
    else this.#send(request, response, file === undefined ? notFound : { status: 200, ...file });
  }

  take(message: ForPage): void {
    switch (message.kind) {
      case 'sample':
        this.#samples.push(message.sample);
        if (this.#samples.length > mostSamples) this.#samples.shift();
        return;
      case 'lines':
        this.#lines = [...this.#lines, ...message.lines].slice(-mostLines);
        return;
      case 'seen':
        this.#headers = message.extraHeaders;
        for (const give of this.#waiting) give(message.seen);
    }
  }

  /** Ends the streams, so that nobody waits for them when the server closes. */
  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    for (const reader of this.#readers) reader.end();
  }

  async #document(): Promise<Sent> {
    const page = await this.#page();
    return page === null
      ? { status: 503, type: htmlType, content: waitingDocument }
      : {
          status: 200,
          type: htmlType,
          content: documentOf(page.sections, titleOf(page.seen), page.seen.self.agentVersion),
        };
  }

  /** Null = the agent has just started, or does not answer. */
  #page(): Promise<Page | null> {
    const nowMs = performance.now();
    if (this.#newest === null || this.#newest.untilMs <= nowMs)
      this.#newest = { untilMs: nowMs + 0.9 * lookEveryMs, page: this.#make() };
    return this.#newest.page;
  }

  async #make(): Promise<Page | null> {
    const seen = await this.#look();
    try {
      return seen === null
        ? null
        : {
            seen,
            sections: sectionsOf({
              seen,
              samples: this.#samples,
              lines: this.#lines,
              gone: assessmentFrom(seen).missing,
            }),
          };
    } catch (error) {
      // Health checks pass through this thread, so an error in the page must not end it.
      if (!this.#hasFailed) this.#agent.failed(describeError(error));
      this.#hasFailed = true;
      return null;
    }
  }

  #look(): Promise<Seen | null> {
    return new Promise((resolve) => {
      const give = (seen: Seen | null): void => {
        clearTimeout(late);
        this.#waiting.delete(give);
        resolve(seen);
      };
      const late = setTimeout(() => give(null), answerMs);
      this.#waiting.add(give);
      this.#agent.look();
    });
  }

  #send({ method }: IncomingMessage, response: ServerResponse, { status, type, content }: Sent): void {
    if (response.closed) return;
    response.writeHead(status, { ...this.#headersFor(type), 'Content-Length': Buffer.byteLength(content) });
    response.end(method === 'HEAD' ? undefined : content);
  }

  #headersFor(type: string): Readonly<Record<string, string>> {
    return {
      'Content-Type': type,
      'Content-Security-Policy': policy,
      'Cross-Origin-Resource-Policy': 'same-origin',
      'Referrer-Policy': 'no-referrer',
      'X-Content-Type-Options': 'nosniff',
      'Cache-Control': 'no-store',
      Vary: 'Accept',
      ...this.#headers,
    };
  }

  /** Server-sent events: a section that has changed, and that the agent is alive. */
  #begin(request: IncomingMessage, response: ServerResponse): void {
    if (this.#readers.size >= mostReaders) {
      this.#send(request, response, tooMany);
      return;
    }
    response.writeHead(200, this.#headersFor('text/event-stream'));
    response.write('retry: 2000\n\n');
    this.#newcomers.add(response);
    this.#readers.add(response);
    response.once('close', () => {
      this.#readers.delete(response);
      this.#newcomers.delete(response);
      if (this.#readers.size > 0 || this.#timer === null) return;
      clearInterval(this.#timer);
      this.#timer = null;
    });
    this.#timer ??= setInterval(() => void this.#tellReaders(), lookEveryMs);
  }

  async #tellReaders(): Promise<void> {
    if (this.#isTelling) return;
    this.#isTelling = true;
    const page = await this.#page();
    this.#isTelling = false;
    if (page === null) return;
    // A reader that has not received the last changes yet gets no further ones, so at most one page waits for each reader.
    const ready = [...this.#readers].filter(({ writableLength }) => writableLength === 0);
    const toCatchUp = ready.filter((reader) => this.#newcomers.has(reader));
    for (const { id, content } of page.sections) {
      const hasChanged = this.#sent.get(id) !== content.text;
      this.#sent.set(id, content.text);
      tell(hasChanged ? ready : toCatchUp, 'section', [id, content.text]);
    }
    const { nowMs, self } = page.seen;
    const title = titleOf(page.seen);
    const isDue = nowMs - this.#aliveAtMs >= aliveEveryMs || title !== this.#sent.get('title');
    if (isDue) this.#aliveAtMs = nowMs;
    this.#sent.set('title', title);
    tell(isDue ? ready : toCatchUp, 'alive', [title, self.agentVersion]);
    this.#newcomers.clear();
    for (const reader of this.#readers) if (!ready.includes(reader)) this.#newcomers.add(reader);
  }
}

function tell(readers: readonly ServerResponse[], event: string, data: unknown): void {
  if (readers.length === 0) return;
  const message = `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`;
  for (const reader of readers) reader.write(message);
}

interface Sent extends PageFile {
  readonly status: number;
}

const notFound: Sent = { status: 404, type: 'text/plain; charset=utf-8', content: 'no such path\n' };
const tooMany: Sent = {
  status: 503,
  type: 'text/plain; charset=utf-8',
  content: `${mostReaders} clients already receive live updates; reload the page to update it\n`,
};
