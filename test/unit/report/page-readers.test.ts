import { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { seenOf } from '../../../src/report/page/seen.ts';
import { PageServer } from '../../../src/report/rest/page-server.ts';
import { eventually } from '../../support/eventually.ts';
import { startRest } from '../../support/rest.ts';
import { aTurn, nowMs, nowWallMs } from '../../support/turns.ts';

// Anybody may follow the page: how many do, and how slowly, must not fill the agent's memory.

test('only so many follow the page at once; the next is told so, and gets the place of one who leaves', async () => {
  const rest = await startRest();
  rest.server.show(aTurn('alpha'));
  const leaving = new AbortController();
  const follow = (signal?: AbortSignal) => fetch(`${rest.url}/page/live`, signal === undefined ? {} : { signal });
  await follow(leaving.signal);
  const others = await Promise.all(Array.from({ length: 31 }, () => follow()));
  expect(others.every(({ status }) => status === 200)).toBe(true);
  const refused = await follow();
  expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining('32 clients already receive')]);
  leaving.abort();
  // The agent notices it when it says again that it is alive.
  const later = async (): Promise<boolean> => {
    rest.clock.aheadMs += 5_000;
    return (await follow()).status === 200;
  };
  await eventually(later, { what: 'a place', intervalMs: 500 });
});

test('who takes nothing gets nothing more, and the whole page once he takes again', async () => {
  let looks = 0;
  const server: PageServer = new PageServer({
    look: () => {
      looks += 1;
      // Something is new each time.
      server.take({
        kind: 'lines',
        lines: [{ atWallMs: nowWallMs, level: 'info', code: 'held', text: `look ${looks}` }],
      });
      const seen = seenOf({ turn: aTurn('alpha'), turnAtMs: nowMs, nowMs, nowWallMs }, null);
      server.take({ kind: 'seen', seen, extraHeaders: {} });
    },
    failed: (message) => expect.unreachable(message),
  });
  onTestFinished(() => server.close());
  const client = new SlowClient();
  const request = new IncomingMessage(client as unknown as Socket);
  Object.assign(request, { method: 'GET', url: '/page/live' });
  const response = new ServerResponse(request);
  response.assignSocket(client as unknown as Socket);
  await server.answer(request, response);
  await eventually(() => looks > 2, { what: 'three looks' });
  expect(response.writableLength).toBeLessThan(2_000);
  client.takeAll();
  await eventually(() => client.taken.includes('data: ["actions"'), { what: 'the last section' });
  for (const section of ['top', 'members', 'events']) expect(client.taken).toContain(`data: ["${section}"`);
});

/** The other end of a connection: it takes nothing before it is told to. */
class SlowClient extends Duplex {
  taken = '';
  #resume: (() => void) | null = null;
  #isTaking = false;

  takeAll(): void {
    this.#isTaking = true;
    this.#resume?.();
  }

  override _read(): void {
    // It asks for nothing else.
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.taken += chunk.toString('utf8');
    if (this.#isTaking) done();
    else this.#resume = done;
  }
}
