import { describe, expect, test } from 'vitest';
import { runbookCodes } from '../../../src/report/manual/runbook.ts';
import { startRest } from '../../support/rest.ts';
import { aKey, aTurn, nowMs, nowWallMs, someKeys } from '../../support/turns.ts';

const asBrowser = { headers: { Accept: 'text/html,application/xhtml+xml,*/*;q=0.8' } };

describe('the page', () => {
  test('is for browsers; a load balancer at the same address gets its health check', async () => {
    const rest = await startRest();
    rest.server.show(aTurn('beta'));
    const page = await rest.get('/', asBrowser);
    expect(page.status).toBe(200);
    expect(page.headers.get('content-type')).toBe('text/html; charset=utf-8');
    expect(page.text).toContain('Leader: <strong>alpha</strong>');
    for (const headers of [{}, { Accept: '*/*' }, { Accept: 'application/json' }]) {
      const check = await rest.get('/', { headers });
      expect(check.status).toBe(503);
      expect(check.body).toMatchObject({ role: 'replica', patroni: { name: 'beta' } });
    }
  });

  test('may load nothing from elsewhere, run nothing that stands in it, and has the headers that were asked for', async () => {
    const rest = await startRest({ extraHeaders: { 'X-Site': 'ours' } });
    rest.server.show(aTurn('alpha'));
    const { headers, text } = await rest.get('/', asBrowser);
    const policy = headers.get('content-security-policy') ?? '';
    expect(policy).toContain("default-src 'none'; script-src 'self'; style-src 'self'");
    expect(policy).not.toContain('unsafe');
    expect(headers.get('x-site')).toBe('ours');
    expect(text).not.toMatch(/<script>|<style|\sstyle=|\son[a-z]+=/);
    expect(text.match(/(?:src|href)="(?!page\/|#)[^"]*"/g)).toEqual(['href="http://beta.test:8008/"']);
  });

  test('says so while the agent has nothing to show', async () => {
    const rest = await startRest();
    const { status, text } = await rest.get('/', asBrowser);
    expect(status).toBe(503);
    expect(text).toContain('The agent has just started');
  });

  test('has its files beside it, and no others', async () => {
    const rest = await startRest();
    expect((await rest.get('/page/style.css')).headers.get('content-type')).toBe('text/css; charset=utf-8');
    expect((await rest.get('/page/../main.js')).status).toBe(404);
    expect((await rest.get('/page/tsconfig.json')).status).toBe(404);
  });

  test('has the runbook beside it, with an entry for each code to which an alert leads', async () => {
    const rest = await startRest();
    const { headers, text } = await rest.get('/runbook');
    expect(headers.get('content-type')).toBe('text/html; charset=utf-8');
    expect([...text.matchAll(/<section id="(\w+)">/g)].map(([, code]) => code)).toEqual(runbookCodes);
  });

  test('shows a member whose key Consul has dropped', async () => {
    const rest = await startRest();
    rest.server.show(aTurn('alpha'));
    const keys = someKeys({ roster: aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: nowWallMs }]])) });
    rest.server.show(aTurn('alpha', { view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys } } }));
    const { text } = await rest.get('/', asBrowser);
    expect(text).toContain('missing, last seen <time datetime="2026-01-02T03:04:05.000Z">');
  });

  test('has the last events, without those for developers', async () => {
    const rest = await startRest();
    rest.server.show(aTurn('alpha'));
    rest.server.tell({ kind: 'member_joined', member: 'gamma', isEcho: false }, 'alpha');
    rest.server.tell({ kind: 'session_acquired', session: 'a', ttlSeconds: 15 }, 'alpha');
    const { text } = await rest.get('/', asBrowser);
    expect(text).toContain('gamma has joined the cluster');
    expect(text).not.toContain('Consul session');
  });
});

test('who listens gets every part of the page, and then only what has changed', async () => {
  const rest = await startRest();
  rest.server.show(aTurn('alpha'));
  const leaving = new AbortController();
  const { body } = await fetch(`${rest.url}/page/live`, { signal: leaving.signal });
  const parts = partsOf(body!);
  const first = new Set<string>();
  while (!first.has('actions')) first.add((await parts.next()).value ?? 'nothing more');
  expect([...first]).toEqual([
    ...[
      'top',
      'outlook',
      'progress',
      'todo',
      'members',
      'slots',
      'charts',
      'failovers',
      'events',
      'configuration',
      'actions',
    ],
  ]);
  rest.server.tell({ kind: 'member_joined', member: 'gamma', isEcho: false }, 'alpha');
  expect((await parts.next()).value).toBe('events');
  leaving.abort();
});

test('who listens is let go in order when the agent ends', async () => {
  const rest = await startRest();
  rest.server.show(aTurn('alpha'));
  const { body } = await fetch(`${rest.url}/page/live`);
  const parts = partsOf(body!);
  await parts.next();
  await rest.server.close();
  // A connection that is cut is an error here.
  for await (const part of parts) expect(part).not.toBe('');
});

/** The names of the sections as they come. */
async function* partsOf(body: ReadableStream<NodeJS.BufferSource>): AsyncGenerator<string, undefined> {
  let text = '';
  for await (const chunk of body.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    const messages = text.split('\n\n');
    text = messages.pop() ?? '';
    for (const message of messages) {
      const name = /^event: section\ndata: \["([a-z]+)"/.exec(message)?.[1];
      if (name !== undefined) yield name;
    }
  }
}
