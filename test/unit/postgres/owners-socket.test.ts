import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { OwnersSocket } from '../../../src/postgres/connection/owners-socket.ts';

const owner = 4321;
let folder: string;
let uids: (number | string)[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'owners-socket-'));
  uids = [];
  // Only root can change its uid.
  vi.spyOn(process, 'seteuid').mockImplementation((uid) => void uids.push(uid));
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] });
  const server = createServer((client) => client.destroy()).listen(join(folder, 'socket'));
  return () => {
    server.close();
    rmSync(folder, { recursive: true });
  };
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Starts a file operation that lasts until the returned function is called. */
function startReading(): () => Promise<unknown> {
  const fifo = join(folder, 'fifo');
  execFileSync('mkfifo', [fifo]);
  const read = readFile(fifo);
  return () => {
    closeSync(openSync(fifo, 'w'));
    return read;
  };
}

function connect(): OwnersSocket {
  const socket = new OwnersSocket(owner).connect(join(folder, 'socket'));
  onTestFinished(() => void socket.destroy());
  return socket;
}

test('the uid is changed only after the file operations in progress have ended', async () => {
  const finish = startReading();
  const connected = once(connect(), 'connect');
  await vi.advanceTimersByTimeAsync(100);
  const early = [...uids];
  await finish();
  await vi.advanceTimersByTimeAsync(50);
  expect([early, uids]).toEqual([[], [owner, 0]]);
  await connected;
});

test('a file operation that hangs does not prevent the connection', async () => {
  const finish = startReading();
  const connected = once(connect(), 'connect');
  await vi.advanceTimersByTimeAsync(250);
  const whileHung = [...uids];
  await finish();
  expect(whileHung).toEqual([owner, 0]);
  await connected;
});

test('a socket that is destroyed while it waits does not connect', async () => {
  const finish = startReading();
  connect().destroy();
  await finish();
  await vi.advanceTimersByTimeAsync(250);
  expect(uids).toEqual([]);
});
