import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { consulFindings } from '../../../src/commands/doctor/consul-checkup.ts';
import { type ConsulClientConfig, createConsulClient } from '../../../src/consul/client.ts';
import { startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { never } from './fixtures.ts';

const at = (port: number): ConsulClientConfig => ({
  ...{ host: '127.0.0.1', port, scheme: 'http', consistency: 'stale', requestTimeoutMs: 5_000 },
  ...{ token: null, tokenFile: null, dc: null, verify: true, cacert: null, cert: null, key: null },
});

test('a transaction that only checks asks for a consistent answer, whatever consul.consistency is', async () => {
  const urls: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    urls.push(request.url);
    response.setHeader('content-type', 'application/json').end('{"Results":[]}');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = createConsulClient(at((server.address() as AddressInfo).port));
  onTestFinished(() => {
    client.close();
    server.close();
  });
  await client.transact([{ verb: 'check-session', key: 'leader', session: 'id' }], never);
  expect(urls).toEqual(['/v1/txn?consistent=1']);
});

test.each([
  [1, []],
  [2, [{ state: 'warning' }]],
])('doctor on a server with raft_multiplier %i finds %j', { timeout: 120_000 }, async (multiplier, expected) => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const config = { performance: { raft_multiplier: multiplier } };
  const server = await startConsul(sandbox, { consul: await findConsul(), current: true, mode: 'server', config });
  const consul = { ...at(server.address.port), checks: [], registerService: false };
  const findings = await consulFindings({ name: 'node1', namespace: 'service', scope: 'demo', consul }, never);
  expect(findings.filter(({ subject }) => subject === 'raft_multiplier')).toMatchObject(expected);
});
