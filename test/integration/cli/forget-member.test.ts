import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { forgetMember } from '../../../src/commands/members/forget-member.ts';
import { encodeRoster } from '../../../src/consul/codec/records.ts';
import { someConsul } from './some-consul.ts';

const some = await someConsul();
afterAll(() => some.close());

const rosterOf = (...names: string[]) =>
  encodeRoster(new Map(names.map((name) => [name, { connUrl: null, lastSeenWallMs: null }])));

/** Forgets beta. `meanwhile` runs between each of the command's reads and its write. */
async function forgetBeta(scope: string, meanwhile: (attempt: number) => Promise<unknown> | null) {
  await some.cluster(scope, ['alpha']);
  await some.set(`${scope}/roster`, rosterOf('alpha', 'beta'));
  const access = some.access(scope);
  let attempts = 0;
  const relay = createServer((asked, answer) => {
    const { method, headers, url } = asked;
    void Promise.resolve(method === 'PUT' ? meanwhile((attempts += 1)) : null).then(() =>
      asked.pipe(
        request(`http://${access.consul}${url}`, { method, headers }, (reply) =>
          reply.pipe(answer.writeHead(reply.statusCode!, reply.headers)),
        ),
      ),
    );
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  const consul = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
  return forgetMember({ ...access, consul, member: 'beta' }, some.terminal());
}

test('forget-member succeeds if the leader writes the list at the same time, and keeps that change', async () => {
  const leader = (attempt: number) => (attempt > 1 ? null : some.set('race/roster', rosterOf('alpha', 'beta', 'new')));
  expect(await forgetBeta('race', leader)).toBe(exitCodes.ok);
  expect(await some.stored('race/roster')).toBe(rosterOf('alpha', 'new'));
});

test('forget-member refuses a member that has returned before the second attempt', async () => {
  const returns = async () => {
    await some.cluster('back', ['alpha', 'beta']);
    await some.set('back/roster', rosterOf('alpha', 'beta', 'new'));
  };
  await expect(forgetBeta('back', returns)).rejects.toThrow('beta is still in Consul');
});

test('forget-member gives up if the list keeps changing', async () => {
  const leader = (attempt: number) => some.set('busy/roster', rosterOf('alpha', 'beta', `new${attempt}`));
  await expect(forgetBeta('busy', leader)).rejects.toThrow('changed at the same time');
});
