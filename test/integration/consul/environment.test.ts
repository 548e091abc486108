import { once } from 'node:events';
import { copyFile, mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { loadClusterAccess } from '../../../src/config/cluster-access.ts';
import type { Environment } from '../../../src/config/environment.ts';
import { createConsulClient } from '../../../src/consul/client.ts';
import { releaseKey } from '../../../src/manage/lifeline/release.ts';
import { clientConfig } from '../../sandbox/consul-client.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { never, serve } from './fixtures.ts';

let sandbox: Sandbox;
let server: ConsulAgent;
const at = (name: string): string => join(sandbox.folder, name);
const secure = (): string => `127.0.0.1:${server.ports.https}`;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  const config = { addresses: { http: `127.0.0.1 unix://${at('socket')}` } };
  server = await startConsul(sandbox, {
    consul: await findConsul(),
    current: true,
    mode: 'dev',
    acl: true,
    tls: true,
    config,
  });
  await mkdir(at('cas/other'), { recursive: true });
  await copyFile(server.caFile!, at('cas/ca.pem'));
  await writeFile(at('token'), server.token!);
}, 120_000);
afterAll(() => sandbox.close());

/** Sends one request as the agent does and one as the lifeline does. `option`: the value of `--consul`. */
async function reach(over: Environment, option: string | null = null): Promise<string> {
  const env = {
    CONSUL_HTTP_ADDR: `https://${secure()}`,
    CONSUL_CACERT: server.caFile,
    CONSUL_HTTP_TOKEN: server.token,
    ...over,
  };
  const options = { configFile: null, consul: option, scope: 'demo', namespace: null, tokenFile: null };
  const loaded = await loadClusterAccess(options, env, at('absent.yml'));
  if ('problems' in loaded) throw new Error(loaded.problems.map(({ what }) => what).join('; '));
  const { consul } = loaded.access;
  const client = createConsulClient({ ...consul, requestTimeoutMs: 5_000 });
  await client.registerNode({ name: 'node', address: '127.0.0.1' }, never).finally(() => client.close());
  const held = { key: 'leader', session: '00000000-0000-4000-8000-000000000000', index: null };
  return releaseKey({ ...consul, inUse: client.secretsInUse() }, held);
}

test.each<[string, () => Environment]>([
  ['CONSUL_HTTP_SSL', () => ({ CONSUL_HTTP_ADDR: secure(), CONSUL_HTTP_SSL: 'true' })],
  ['CONSUL_HTTP_SSL despite http://', () => ({ CONSUL_HTTP_ADDR: `http://${secure()}`, CONSUL_HTTP_SSL: '1' })],
  ['https:// despite CONSUL_HTTP_SSL', () => ({ CONSUL_HTTP_SSL: 'false' })],
  ['PATRONI_CONSUL_SCHEME', () => ({ CONSUL_HTTP_ADDR: secure(), PATRONI_CONSUL_SCHEME: 'https' })],
  ['CONSUL_CAPATH', () => ({ CONSUL_CACERT: '', CONSUL_CAPATH: at('cas') })],
  ['CONSUL_TLS_SERVER_NAME', () => ({ CONSUL_TLS_SERVER_NAME: 'server.dc1.consul' })],
  ['a Unix socket', () => ({ CONSUL_HTTP_ADDR: `unix://${at('socket')}` })],
  ['a token file over a token', () => ({ CONSUL_HTTP_TOKEN: 'wrong', CONSUL_HTTP_TOKEN_FILE: at('token') })],
])('Consul is reached with %s', async (_what, env) => {
  expect(await reach(env())).toBe('not_ours');
});

test('CONSUL_HTTP_SSL also applies to --consul', async () => {
  expect(await reach({ CONSUL_HTTP_SSL: 'true' }, secure())).toBe('not_ours');
});

test.each<[Environment, RegExp]>([
  [{ CONSUL_TLS_SERVER_NAME: 'other.consul' }, /does not match/],
  [{ CONSUL_TLS_SERVER_NAME: '127.0.0.9' }, /does not match/],
  [{ CONSUL_HTTP_SSL: 'maybe' }, /CONSUL_HTTP_SSL.*allowed/],
])('%j is an error', async (env, why) => {
  await expect(reach(env)).rejects.toThrow(why);
});

test('namespace and partition are in each operation of every transaction', async () => {
  const transactions: (readonly { readonly KV: object }[])[] = [];
  const recorder = await serve((request, response) => {
    void json(request).then((body) => {
      transactions.push(body as never);
      response.writeHead(200, { 'content-type': 'application/json' }).end('{"Results":[]}');
    });
  });
  onTestFinished(() => void recorder.close());
  const address = { host: '127.0.0.1', port: (recorder.address() as AddressInfo).port };
  let config = clientConfig(address, { enterpriseNamespace: 'team', partition: 'eu', token: 'first' });
  const client = createConsulClient(config, () => config);
  onTestFinished(() => client.close());
  const write = { verb: 'set', key: 'status', value: '{}' } as const;

  await client.transact([{ verb: 'check-not-exists', key: 'leader' }, write], never);
  config = { ...config, token: 'second' };
  await client.credential.refresh();
  await releaseKey(config, { key: 'leader', session: 's', index: 1, also: [write] });

  const operations = (...verbs: readonly string[]): readonly object[] =>
    verbs.map((Verb) => ({ KV: { Verb, Namespace: 'team', Partition: 'eu' } }));
  expect(transactions).toMatchObject([
    operations('check-not-exists', 'set'),
    operations('cas'),
    operations('check-session', 'delete-cas', 'set'),
  ]);
});

test('basic authentication, namespace and partition are sent with every request', async () => {
  const seen: unknown[] = [];
  const proxy = createServer(({ url, headers }, response) => {
    seen.push([url, headers.authorization]);
    response.end();
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const env = {
    CONSUL_HTTP_AUTH: 'me:a:b',
    CONSUL_NAMESPACE: 'team',
    CONSUL_PARTITION: 'eu',
    PATRONI_CONSUL_DC: 'dc1',
  };
  await reach(env, `127.0.0.1:${(proxy.address() as AddressInfo).port}`).finally(() => proxy.close());
  expect(seen).toEqual(
    ['catalog/register', 'txn'].map((path) => [`/v1/${path}?dc=dc1&ns=team&partition=eu`, `Basic ${btoa('me:a:b')}`]),
  );
});
