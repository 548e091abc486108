import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, connect as dialSocket, type Server, type Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { openConnect } from '../../../../src/commands/connect/connect.ts';
import { ConsulError, type KvEntry, type PrefixRead, type ReadOptions } from '../../../../src/consul/port.ts';
import { freePort } from '../../../sandbox/ports.ts';
import { eventually } from '../../../support/eventually.ts';
import { systemClock } from '../../../support/system-clock.ts';
import { entry, keys } from '../../consul/entries.ts';

// The whole forwarder on real sockets; only Consul is a stand-in, which holds reads as the real one does.

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

class StandInConsul {
  #entries: readonly KvEntry[] = [];
  #index = 10;
  #isDown = false;
  #wake = new AbortController();

  put(...entries: readonly KvEntry[]): void {
    this.#entries = entries;
    this.#index += 1;
    this.#change();
  }

  fail(isDown: boolean): void {
    this.#isDown = isDown;
    this.#change();
  }

  async readPrefix(_prefix: string, { index, signal }: ReadOptions): Promise<PrefixRead> {
    if (!this.#isDown && index === this.#index) await aborted(this.#wake.signal, signal);
    if (this.#isDown || signal.aborted) throw new ConsulError('connection refused', null);
    return { index: this.#index, entries: this.#entries };
  }

  #change(): void {
    this.#wake.abort();
    this.#wake = new AbortController();
  }
}

async function aborted(...signals: readonly AbortSignal[]): Promise<void> {
  await new Promise<void>((resolve) => {
    for (const signal of signals) signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

async function listening(server: Server): Promise<number> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

interface Member {
  /** Its key, with the role that it says it has. */
  readonly says: (role: string) => KvEntry;
  /** What its agent answers at `/primary`. */
  isPrimary: boolean;
  /** The role in that answer. */
  role?: string;
  readonly urls: { readonly conn_url: string; readonly api_url: string };
}

async function member(name: string): Promise<Member> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.write(name);
  });
  const rest = createHttpServer((request, response) => {
    response
      .writeHead(request.url === '/primary' && found.isPrimary ? 200 : 503)
      .end(JSON.stringify({ role: found.role, state: 'running', patroni: { name } }));
  });
  const [port, restPort] = [await listening(server), await listening(rest)];
  cleanups.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
    rest.close();
  });
  const urls = {
    conn_url: `postgres://127.0.0.1:${port}/postgres`,
    api_url: `http://127.0.0.1:${restPort}/patroni`,
  };
  const found: Member = {
    says: (role) => entry(`members/${name}`, JSON.stringify({ ...urls, role, state: 'running' })),
    isPrimary: false,
    urls,
  };
  return found;
}

const leader = (name: string): KvEntry => entry('leader', name, { session: `of-${name}` });

async function start(
  consul: StandInConsul,
): Promise<{ readonly dial: () => Promise<Socket>; readonly said: string[] }> {
  const listen = { host: '127.0.0.1', port: await freePort() };
  const said: string[] = [];
  const { run$, close } = await openConnect({
    ports: [{ listen, purpose: 'primary' }],
    ...{ consul, keys, waitMs: 10_000, clock: systemClock, random: () => 0 },
    rest: { credentials: null, insecure: false, caFile: null, certFile: null, keyFile: null, keyPassword: null },
    say: (level, text) => said.push(`${level} ${text}`),
  });
  const running = run$.subscribe();
  cleanups.push(close, () => running.unsubscribe());
  const dial = async (): Promise<Socket> => {
    const socket = dialSocket(listen);
    socket.on('error', () => undefined);
    cleanups.push(() => socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  return { dial, said };
}

async function answerOn(socket: Socket): Promise<string> {
  const [chunk] = (await once(socket, 'data')) as [Buffer];
  return chunk.toString();
}

test('a failover: the connection is cut, and the next one waits until the new leader is promoted', async () => {
  const [alpha, beta, consul] = [await member('alpha'), await member('beta'), new StandInConsul()];
  consul.put(leader('alpha'), alpha.says('primary'), beta.says('replica'));
  const { dial, said } = await start(consul);
  const client = await dial();
  expect(await answerOn(client)).toBe('alpha');
  const ended = once(client, 'end');

  consul.put(leader('beta'), alpha.says('primary'), beta.says('replica'));
  await ended;
  let answer: string | null = null;
  const led = answerOn(await dial()).then((name) => (answer = name));
  await eventually(() => said.some((line) => line.includes('beta is the leader, but has not been promoted yet')), {
    what: 'the wait',
  });
  expect(answer).toBeNull();

  consul.put(leader('beta'), alpha.says('replica'), beta.says('primary'));
  expect(await led).toBe('beta');
});

test('Consul is away: the primary that goes on keeps its connections, and gets new ones', async () => {
  const [alpha, consul] = [await member('alpha'), new StandInConsul()];
  alpha.isPrimary = true;
  consul.put(leader('alpha'), alpha.says('primary'));
  const { dial } = await start(consul);
  const client = await dial();
  expect(await answerOn(client)).toBe('alpha');
  consul.fail(true);
  expect(await answerOn(await dial())).toBe('alpha');

  // Its lease has run out: who is the primary now, nobody knows.
  const ended = once(client, 'end');
  alpha.isPrimary = false;
  await ended;
  const led = answerOn(await dial());
  consul.fail(false);
  expect(await led).toBe('alpha');
});

test('a fenced leader that is a standby again loses its clients while its keys still stand', async () => {
  const [alpha, beta, consul] = [await member('alpha'), await member('beta'), new StandInConsul()];
  consul.put(leader('alpha'), alpha.says('primary'));
  const { dial } = await start(consul);
  const client = await dial();
  expect(await answerOn(client)).toBe('alpha');
  alpha.role = 'replica';
  await once(client, 'end');
  const led = answerOn(await dial());
  consul.put(leader('beta'), beta.says('primary'));
  expect(await led).toBe('beta');
});

test('a primary in failsafe mode gets clients although its keys were gone before the start', async () => {
  const [alpha, consul] = [await member('alpha'), new StandInConsul()];
  const bid = { after: 1, position: 1, timeline: 1, failsafe_leader: 'alpha', failsafe_conn_url: alpha.urls.conn_url };
  consul.put(
    entry('failsafe', JSON.stringify({ alpha: alpha.urls.api_url })),
    entry('members/beta', JSON.stringify({ role: 'replica', slotkeeper: { agent_version: '1', bid } }), {
      session: 's',
    }),
  );
  const { dial } = await start(consul);
  const client = await dial();
  expect(await answerOn(client)).toBe('alpha');
  alpha.role = 'replica';
  await once(client, 'end');
});
