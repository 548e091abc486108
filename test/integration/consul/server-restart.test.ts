import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { startConsul, type ConsulAgent } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { freshScope, never, sessionSpec } from './fixtures.ts';

let sandbox: Sandbox;
let server: ConsulAgent;
let client: ConsulClient;
beforeAll(async () => {
  sandbox = await Sandbox.open();
  // Not behind the imitation of current releases, which would slow the requests that must hit a gap of milliseconds.
  server = await startConsul(sandbox, {
    consul: await findConsul(),
    config: { limits: { http_max_conns_per_client: 1_000 } },
  });
  client = clientOf(server.address);
}, 120_000);
afterAll(async () => {
  client.close();
  await sandbox.close();
});

const soon = (): AbortSignal => AbortSignal.timeout(10_000);

/** Asks again and again until `isOver`, many at a time, and adds up the answers; errors are none. */
async function answersUntil<T>(isOver: () => boolean, ask: () => Promise<T>): Promise<ReadonlySet<T>> {
  const answers = new Set<T>();
  const asker = async (): Promise<void> => {
    while (!isOver())
      await ask().then(
        (answer) => answers.add(answer),
        () => delay(1),
      );
  };
  await Promise.all(Array.from({ length: 100 }, asker));
  return answers;
}

// Without a consistent read, 2 to 12 of some hundred answers were wrong after each restart.
test('a server that has just started and not yet read its data is not believed', async () => {
  const keys = freshScope();
  const session = await client.createSession(sessionSpec({ ttlSeconds: 600 }), never);
  await client.transact([{ verb: 'lock', key: keys.leader, value: 'a', session }], never);
  const write = (): Promise<unknown> =>
    client.transact([{ verb: 'set', key: keys.status, value: 'x'.repeat(2_000) }], soon());
  for (let batch = 0; batch < 100; batch += 1) await Promise.all(Array.from({ length: 60 }, write));

  for (let round = 0; round < 3; round += 1) {
    let isOver = false;
    const readLeader = async (): Promise<string | null | undefined> => {
      const { entries } = await client.readPrefix(keys.prefix, { index: 0, waitMs: 0, signal: soon() });
      return entries.find(({ key }) => key === keys.leader)?.session;
    };
    const renewals = answersUntil(
      () => isOver,
      () => client.renewSession(session, soon()),
    );
    const holders = answersUntil(() => isOver, readLeader);
    await server.restart({ keepData: true }).finally(() => (isOver = true));
    expect({ renewals: [...(await renewals)], holders: [...(await holders)] }).toEqual({
      renewals: ['renewed'],
      holders: [session],
    });
  }
}, 120_000);
