import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, connect as dialSocket, type Server, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, test } from 'vitest';
import type { Destination, Direction } from '../../../../src/commands/connect/direction.ts';
import { type Forwarder, openForwarder } from '../../../../src/commands/connect/forwarder.ts';
import { eventually } from '../../../support/eventually.ts';
import { systemClock } from '../../../support/system-clock.ts';

const cleanups: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

interface Member {
  readonly at: Destination;
  readonly server: Server;
  /** The connections that have reached it, in order. */
  readonly sockets: Socket[];
}

/** A server that says its name to whoever connects, and then whatever `serve` does. */
async function member(name: string, serve: (socket: Socket) => void = () => undefined, port = 0): Promise<Member> {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket);
    socket.on('error', () => undefined);
    socket.write(`${name}\n`);
    serve(socket);
  });
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { at: { member: name, host: '127.0.0.1', port: (server.address() as AddressInfo).port }, server, sockets };
}

async function forwarder(waitMs = 10_000, host = '127.0.0.1'): Promise<Forwarder & { readonly said: string[] }> {
  const said: string[] = [];
  const opened = await openForwarder({
    ...{ listen: { host, port: 0 }, purpose: 'primary' as const, waitMs, clock: systemClock },
    say: (level, text) => said.push(`${level} ${text}`),
  });
  cleanups.push(() => opened.close());
  return { address: opened.address, direct: (it) => opened.direct(it), close: () => opened.close(), said };
}

/** Only this member leads; null = nobody does. */
function led(at: Destination | null): Direction {
  if (at === null) return { to: [], stays: () => true, why: 'nobody leads the cluster' };
  return { to: [at], stays: (open) => open.member === at.member, why: null };
}

async function dial({ address }: Forwarder): Promise<Socket> {
  const socket = dialSocket({ ...address, allowHalfOpen: true });
  socket.on('error', () => undefined);
  cleanups.push(() => void socket.destroy());
  await once(socket, 'connect');
  return socket;
}

async function firstWords(socket: Socket): Promise<string> {
  const [chunk] = (await once(socket, 'data')) as [Buffer];
  return chunk.toString().trim();
}

test('a connection that comes before there is a primary waits for it, and nothing that it sent is lost', async () => {
  const received: Buffer[] = [];
  const alpha = await member('alpha', (socket) => socket.on('data', (chunk: Buffer) => received.push(chunk)));
  const through = await forwarder();
  const client = await dial(through);
  client.write('hello ');
  client.write('server');
  const answer = firstWords(client);
  through.direct(led(null));
  through.direct(led(alpha.at));
  expect(await answer).toBe('alpha');
  await eventually(() => Buffer.concat(received).toString() === 'hello server', { what: 'what was sent early' });
});

test('a change of the primary cuts the connections to the former one, and the next one goes to the new one', async () => {
  const [alpha, beta] = [await member('alpha', (socket) => socket.resume()), await member('beta')];
  const through = await forwarder();
  through.direct(led(alpha.at));
  const client = await dial(through);
  expect(await firstWords(client)).toBe('alpha');
  const ended = once(client, 'end');
  const left = once(alpha.sockets[0]!, 'end');
  // Nobody leads for a moment: an open connection stays.
  through.direct(led(null));
  alpha.sockets[0]!.write('still here');
  expect(await firstWords(client)).toBe('still here');
  through.direct(led(beta.at));
  await Promise.all([ended, left]);
  expect(await firstWords(await dial(through))).toBe('beta');
  expect(alpha.sockets).toHaveLength(1);
  expect(through.said).toContain('info closed 1 connection to alpha');
});

test('a connection that waits in vain is closed when its time is up, and the reason is told', async () => {
  const through = await forwarder(100);
  through.direct(led(null));
  const client = await dial(through);
  client.resume();
  await once(client, 'end');
  expect(through.said).toContain('warn a connection was closed: nobody leads the cluster');
});

test('a server that refuses connections because it starts again is tried until it takes them', async () => {
  const alpha = await member('alpha');
  const closed = once(alpha.server, 'close');
  alpha.server.close();
  await closed;
  const through = await forwarder();
  through.direct(led(alpha.at));
  const answer = firstWords(await dial(through));
  const again = await member('alpha', undefined, alpha.at.port);
  expect(await answer).toBe('alpha');
  expect(again.sockets).toHaveLength(1);
});

test('a client that has given up waiting never reaches the server', async () => {
  const alpha = await member('alpha');
  const through = await forwarder();
  through.direct(led(null));
  const client = await dial(through);
  client.resume();
  client.end('hello');
  await once(client, 'close');
  through.direct(led(alpha.at));
  expect(await firstWords(await dial(through))).toBe('alpha');
  expect(alpha.sockets).toHaveLength(1);
});

test('the end of one direction leaves the other open until its own, and every byte arrives', async () => {
  const sent = randomBytes(8 * 1_048_576);
  const alpha = await member('alpha', (socket) => {
    const received: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => received.push(chunk)).on('end', () => socket.end(Buffer.concat(received)));
  });
  const through = await forwarder();
  through.direct(led(alpha.at));
  const client = await dial(through);
  client.end(sent);
  const answer = await buffer(client);
  expect(answer.subarray(0, 6).toString()).toBe('alpha\n');
  expect(answer.subarray(6).equals(sent)).toBe(true);
  // A socket whose ends are both over is closed for good.
  await eventually(() => alpha.sockets[0]?.destroyed, { what: 'both connections to be closed' });
});

test('a client that does not read holds the server back instead of filling the memory', async () => {
  let written = 0;
  const alpha = await member('alpha', (socket) => {
    const pour = (): void => {
      while (socket.write(Buffer.alloc(65_536))) written += 65_536;
      written += 65_536;
    };
    socket.on('drain', pour);
    pour();
  });
  const through = await forwarder();
  through.direct(led(alpha.at));
  const client = await dial(through);
  client.pause();
  let before = -1;
  // A server that nobody holds back never comes to rest.
  await eventually(
    () => {
      const isStill = written === before;
      before = written;
      return isStill;
    },
    { what: 'the server to be held back', intervalMs: 300 },
  );
  expect(written).toBeGreaterThan(0);
});

test('hundreds wait at once, and all of them are led', async () => {
  const warnings: string[] = [];
  const warn = (warning: Error): void => void warnings.push(warning.message);
  process.on('warning', warn);
  cleanups.push(() => void process.off('warning', warn));
  const alpha = await member('alpha');
  const through = await forwarder();
  through.direct(led(null));
  const clients = await Promise.all(Array.from({ length: 300 }, () => dial(through)));
  const answers = clients.map(firstWords);
  through.direct(led(alpha.at));
  expect(new Set(await Promise.all(answers))).toEqual(new Set(['alpha']));
  expect(warnings).toEqual([]);
});

test('when it ends it closes every connection, also those that wait', async () => {
  const alpha = await member('alpha');
  const through = await forwarder();
  through.direct(led(alpha.at));
  const open = await dial(through);
  await firstWords(open);
  through.direct(led(null));
  const waiting = await dial(through);
  const ends = [open, waiting].map((socket) => once(socket.resume(), 'end'));
  await through.close();
  await Promise.all(ends);
  await expect(dial(through)).rejects.toThrow('ECONNREFUSED');
});

test('standbys take connections in turn', async () => {
  const members = [await member('alpha'), await member('beta')];
  const through = await forwarder();
  through.direct({ to: members.map(({ at }) => at), stays: () => true, why: null });
  const names = [await firstWords(await dial(through)), await firstWords(await dial(through))];
  expect(names.sort()).toEqual(['alpha', 'beta']);
});

test('it listens on IPv6, and says which port is taken', async () => {
  const through = await forwarder(10_000, '::1');
  const alpha = await member('alpha');
  through.direct(led(alpha.at));
  expect(await firstWords(await dial(through))).toBe('alpha');
  const again = openForwarder({
    ...{ listen: through.address, purpose: 'primary' as const, waitMs: 0, clock: systemClock },
    say: () => undefined,
  });
  await expect(again).rejects.toThrow(`cannot listen on [::1]:${through.address.port}`);
});

test('a new connection does not wait while a shutdown waits for an open one', async () => {
  let isStopping = false;
  const pings: boolean[] = [];
  const alpha = await member('alpha');
  const proxy = await forwarder(60_000);
  proxy.direct(led(alpha.at));
  await firstWords(await dial(proxy));
  // The answer to a startup message must come first.
  alpha.server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    pings.push(isStopping);
    socket.on('error', () => undefined).end(isStopping ? 'E\0C57P03\0' : 'R');
  });
  proxy.direct(led(null));
  const next = (await dial(proxy)).resume();
  await eventually(() => pings.length > 0, { what: 'a question to the server' });
  expect(next.readableEnded).toBe(false);
  isStopping = true;
  await once(next, 'end');
  expect(proxy.said.at(-1)).toContain('the server is shutting down');
  expect(alpha.sockets[0]?.readableEnded).toBe(false);
});
