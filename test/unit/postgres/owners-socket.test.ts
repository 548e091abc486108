import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OwnersSocket } from '../../../src/postgres/connection/owners-socket.ts';
import { childrenOf, commandLineOf, signalProcess, untilGone } from '../../sandbox/system.ts';

/** Only root can take another uid. test/integration/cli/init.test.ts logs in by `peer`. */
const uid = process.geteuid?.() === 0 ? 65_534 : (process.geteuid?.() ?? 0);

async function listening(onConnection: (socket: Socket) => void): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'owners-socket-'));
  chmodSync(folder, 0o755);
  const path = join(folder, 'socket');
  const server = createServer(onConnection).listen({ path, writableAll: true });
  await once(server, 'listening');
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  return path;
}

async function echoed(path: string, data: Buffer): Promise<Buffer> {
  const socket = new OwnersSocket(uid).connect(path);
  await once(socket, 'connect');
  socket.end(data);
  return buffer(socket);
}

test('connections carry their own data, and the uid of this process never changes', async () => {
  const seteuid = vi.spyOn(process, 'seteuid');
  const path = await listening((socket) => socket.pipe(socket));
  const sent = [1, 2, 3, 4].map((value) => Buffer.alloc(1_000_000, value));
  const received = await Promise.all(sent.map((data) => echoed(path, data)));
  expect(received.map((data, at) => data.equals(sent[at]!))).toEqual([true, true, true, true]);
  expect(seteuid).not.toHaveBeenCalled();
});

test('what a server says before it closes the connection at once arrives', async () => {
  const path = await listening((socket) => socket.end('could not fork'));
  expect(String(await buffer(new OwnersSocket(uid).connect(path)))).toBe('could not fork');
});

test('a failed connection has the code of the failure', async () => {
  const path = await listening(() => undefined);
  await expect(once(new OwnersSocket(uid).connect(`${path}.missing`), 'connect')).rejects.toMatchObject({
    code: 'ENOENT',
  });
});

test('a connection that was given up is closed', async () => {
  const closed = vi.fn();
  const path = await listening((socket) => socket.resume().on('close', closed));
  new OwnersSocket(uid).connect(path).destroy();
  await expect.poll(() => closed.mock.calls.length, { timeout: 10_000 }).toBe(1);
});

test('a child process that was killed is replaced', async () => {
  const path = await listening((socket) => socket.pipe(socket));
  await echoed(path, Buffer.from('first'));
  const connectors: number[] = [];
  for (const pid of await childrenOf(process.pid))
    if ((await commandLineOf(pid)).startsWith('slotkeeper connector')) connectors.push(pid);
  expect(connectors).toHaveLength(1);
  signalProcess(connectors[0]!, 'SIGKILL');
  await expect(echoed(path, Buffer.from('lost'))).rejects.toThrow(`the process that connects as uid ${uid}`);
  expect(await untilGone(connectors, 10_000)).toBe(true);
  expect(String(await echoed(path, Buffer.from('second')))).toBe('second');
});
