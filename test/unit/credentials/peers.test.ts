import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { openPorts } from '../../../src/agent/ports.ts';
import { type AgentConfig, decodeAgentConfig } from '../../../src/config/agent.ts';

function configWith(password: string): AgentConfig {
  const restapi = { authentication: { username: 'admin', password } };
  const file = { ha: 'manage', scope: 'demo', name: 'alpha', consul: {}, restapi, postgresql: { data_dir: '/data' } };
  const loaded = decodeAgentConfig(JSON.stringify(file), {});
  if ('problems' in loaded) throw new Error(JSON.stringify(loaded.problems));
  return loaded.config;
}

test('failsafe requests are accepted before and after a member has the new password', async () => {
  let password = 'first';
  const member = createServer(({ headers }, response) => {
    response.writeHead(headers.authorization === `Basic ${btoa(`admin:${password}`)}` ? 200 : 401).end('Accepted');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void member.close());
  await once(member, 'listening');
  const url = `http://127.0.0.1:${(member.address() as AddressInfo).port}`;
  let config = configWith('first');
  const { peers } = openPorts(config, () => config);
  const call = {
    leader: 'alpha',
    connUrl: null,
    apiUrl: null,
    slots: new Map<string, bigint>(),
    incarnations: new Map<string, bigint>(),
    ceiling: null,
    bindsMs: null,
  };
  const ask = async (): Promise<string> =>
    (await peers!.askFailsafe('beta', url, call, new AbortController().signal)).kind;

  config = configWith('second');
  expect(await ask()).toBe('accepted');
  password = 'second';
  expect(await ask()).toBe('accepted');
  password = 'third';
  expect(await ask()).toBe('refused');
});
