import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OwnersSocket } from '../../../src/postgres/connection/owners-socket.ts';

/** A connection that begins while a file operation waits in the thread pool, until `finishWork` is called. */
async function connectDuringWork() {
  const folder = mkdtempSync(join(tmpdir(), 'owners-socket-'));
  const [path, pipe] = [join(folder, 'socket'), join(folder, 'pipe')];
  const server = createServer().listen(path);
  await once(server, 'listening');
  execFileSync('mkfifo', [pipe]);
  const opening = open(pipe, 'r');
  const finishWork = async () => {
    const writer = openSync(pipe, 'r+');
    await (await opening).close();
    closeSync(writer);
  };
  const seteuid = vi.spyOn(process, 'seteuid').mockImplementation(() => undefined);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const socket = new OwnersSocket(26).connect(path);
  onTestFinished(async () => {
    vi.useRealTimers();
    await finishWork();
    socket.destroy();
    server.close();
    rmSync(folder, { recursive: true });
  });
  return { socket, seteuid, finishWork };
}

test('the uid is changed only after a file operation has ended, and is then restored', async () => {
  const { socket, seteuid, finishWork } = await connectDuringWork();
  vi.advanceTimersByTime(100);
  expect(seteuid).not.toHaveBeenCalled();
  await finishWork();
  vi.runAllTimers();
  await once(socket, 'connect');
  expect(seteuid.mock.calls).toEqual([[26], [0]]);
});

test('a file operation that hangs does not prevent the connection', async () => {
  const { socket } = await connectDuringWork();
  vi.runAllTimers();
  await once(socket, 'connect');
  expect(socket.readyState).toBe('open');
});

test('a connection that is given up during the wait is not made', async () => {
  const { socket, seteuid } = await connectDuringWork();
  socket.destroy();
  vi.runAllTimers();
  expect(seteuid).not.toHaveBeenCalled();
});
