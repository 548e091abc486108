import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect, type OpenConnection } from '../../../src/postgres/connection/client.ts';
import { targetOf } from '../../../src/postgres/connection/libpq.ts';

const never = new AbortController().signal;
/** AuthenticationOk and ReadyForQuery. */
const welcome = Buffer.from('5200000008000000005a0000000549', 'hex');

/** A connection to a server that falls silent after the login. */
async function silentConnection(): Promise<OpenConnection> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => undefined).once('data', () => socket.write(welcome));
    server.once('done', () => socket.destroy());
  }).listen(0, '127.0.0.1');
  onTestFinished(() => {
    vi.useRealTimers();
    server.close().emit('done');
  });
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const { addresses, credentials } = await targetOf(`host=127.0.0.1 port=${port} user=test sslmode=disable`, {});
  const options = { connectTimeoutMs: 30_000, statementTimeoutMs: 1_000, known: { major: 18 } };
  const connection = await connect(addresses[0]!, credentials, options, never);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  return connection;
}

test('a statement is given up when the server stays silent long after its timeout', async () => {
  const connection = await silentConnection();
  const answer = connection.answersTo('SELECT', never).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(31_000);
  expect(connection.isOpen()).toBe(false);
  expect(await answer).toMatchObject({ trouble: 'timeout' });
});

test('closing does not wait for a silent server', async () => {
  const closing = (await silentConnection()).close();
  await vi.advanceTimersByTimeAsync(5_000);
  await expect(closing).resolves.toBeUndefined();
});
