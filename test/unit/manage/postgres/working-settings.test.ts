import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { oneAtATime } from '../../../../src/base/one-at-a-time.ts';
import { recordWorkingSettings } from '../../../../src/manage/postgres/conf/working-settings.ts';
import type { ManagedContext } from '../../../../src/postgres/control/managed-context.ts';

test('a connection that waits, as behind the write barrier, does not block other changes of the configuration', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const settings = {
    address: { host: '127.0.0.1', port: (silent.address() as AddressInfo).port, database: 'postgres' },
    credentials: { user: 'postgres', password: null, ssl: { mode: 'disable' } },
    timeouts: { connectMs: 600_000, lookMs: 600_000 },
  };
  const work = { settings, alone: oneAtATime() } as unknown as ManagedContext;
  const recording = recordWorkingSettings(work, 'running', new AbortController().signal);
  const [socket] = (await once(silent, 'connection')) as [Socket];
  expect(await work.alone(() => Promise.resolve('written'))).toBe('written');
  socket.destroy();
  expect(await recording).toBeNull();
});
