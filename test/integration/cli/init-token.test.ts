import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, readFile, stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { agentConfig } from '../../../src/commands/agent.ts';
import { runCommandLine } from '../../../src/commands/command-line.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { agentPolicy } from '../../../src/consul/policy.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { aMember } from '../../support/turns.ts';

const never = new AbortController().signal;
let sandbox: Sandbox;
let consul: ConsulAgent;
let primary: PostgresServer;
let token: string;
let otherToken: string;

async function tokenFor(scope: string, moreRules = ''): Promise<string> {
  const Rules = `${agentPolicy({ namespace: 'service', scope })}\n${moreRules}`;
  const Name = `policy-${randomUUID()}`;
  await consul.request('PUT', '/v1/acl/policy', JSON.stringify({ Name, Rules }));
  const created = await consul.request('PUT', '/v1/acl/token', JSON.stringify({ Policies: [{ Name }] }));
  return (JSON.parse(created) as { readonly SecretID: string }).SecretID;
}

beforeAll(async () => {
  sandbox = await Sandbox.open();
  consul = await startConsul(sandbox, { consul: await findConsul(), current: true, mode: 'dev', acl: true });
  primary = await startPrimary(sandbox, { name: 'first', postgres: await findPostgres(undefined) });
  [token, otherToken] = [await tokenFor('shop'), await tokenFor('other')];
  // No token may read this cluster. Its name begins like the key that tests a token for an unknown scope.
  await consul.request('PUT', '/v1/kv/service/leaderboard/config', '{}');
}, 120_000);
afterAll(() => sandbox.close());

const fileOf = (name: string): string => join(sandbox.folder, 'etc', name);
const configOf = (configFile: string) => agentConfig({ configFile, ha: null }, { env: {}, stop: never });
const place = (): readonly string[] => ['--consul', consul.url, '--host', '127.0.0.1', '--port', String(primary.port)];

/** Runs the built program as a script does, with the file named only by the variable. */
function scripted(file: string, words: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve) => {
    const env = { PATH: process.env['PATH'], PATRONICTL_CONFIG_FILE: file };
    const args = [slotkeeperScript(), ...words];
    execFile(process.execPath, args, { env }, (_error, out, err) => resolve(out + err)).stdin?.end(input);
  });
}

/** Runs init with a person who types these secrets, and presses Enter otherwise. */
async function asked(words: readonly string[], secrets: readonly string[]): Promise<string> {
  const left = [...secrets];
  const said: string[] = [];
  await runCommandLine(['init', ...place(), ...words], {
    out: (line) => void said.push(line),
    err: (line) => void said.push(line),
    columns: 80,
    colour: false,
    env: { CONSUL_HTTP_TOKEN: consul.token },
    onHangup: () => undefined,
    stop: never,
    readInput: () => Promise.resolve(''),
    confirm: () => Promise.resolve(false),
    ask: (question, secret) => {
      said.push(question);
      if (question.includes('name of the cluster')) return Promise.resolve('shop');
      return Promise.resolve(secret === 'secret' ? (left.shift() ?? '') : '');
    },
  });
  expect(left).toEqual([]);
  return said.join('\n');
}

test("init asks for a token until Consul accepts it, and saves neither a wrong one nor the operator's", async () => {
  const file = fileOf('asked.yml');
  const said = await asked([file, '--scope', 'shop'], ['two words', otherToken, token]);
  expect(said).toContain('slotkeeper policy agent --scope shop | consul acl policy create');
  expect(said + (await readFile(file, 'utf8'))).not.toMatch(new RegExp(`${token}|${otherToken}|${consul.token ?? ''}`));
  const saved = fileOf('asked.consul.token');
  expect((await configOf(file)).consul).toMatchObject({ token: null, tokenFile: saved });
  expect(await readFile(saved, 'utf8')).toBe(`${token}\n`);
  expect((await stat(saved)).mode & 0o777).toBe(0o640);
  expect(said).not.toContain('Consul token: it may not');
});

test('before the scope is known, it refuses only a token that does not exist', async () => {
  await asked([fileOf('slotkeeper.yml')], ['00000000-1111-2222-3333-444444444444', token]);
  expect(await readFile(fileOf('consul.token'), 'utf8')).toBe(`${token}\n`);
});

test('a script is told that a token is missing, and passes it on standard input', async () => {
  const file = fileOf('script.yml');
  const init = ['init', '--yes', '--scope', 'shop', ...place()];
  const [first, again] = [await scripted(file, init), await scripted(file, init)];
  for (const said of [first, again]) {
    expect(said).toContain('Consul requires an ACL token');
    expect(said).toContain('consul acl token create -policy-name slotkeeper-shop');
    expect(said).not.toMatch(/the agent's token|grant the token|Next: .*slotkeeper agent/);
  }
  expect(first).toContain(`slotkeeper init ${file} --yes --force --token-file -`);
  // An existing file may have been written by hand, or be Patroni's.
  expect(again).not.toContain('--force');
  expect(await scripted(file, [...init, '--token-file', '-'], '')).toContain('one line of printable ASCII');
  expect(await scripted(file, [...init, '--token-file', '-'], token)).toContain('with a different token; use --force');
  const said = await scripted(file, [...init, '--force', '--token-file', '-'], `${token}\n`);
  expect(said).toContain(`and the token to ${fileOf('script.consul.token')}`);
  expect(said).not.toContain(token);
  expect(await scripted(file, [...init, '--token-file', '-'], token)).toContain('was not changed');
});

test('init --force keeps every answer, and the REST port that the agent occupies', async () => {
  const file = fileOf('again.yml');
  const answers = ['--scope', 'shop', '--name', 'chosen', '--ha', 'manage', '--connect-address', '127.0.0.1:6432'];
  await scripted(file, ['init', '--yes', ...place(), ...answers, '--token-file', '-'], token);
  const first = await readFile(file, 'utf8');
  const agent = createServer();
  onTestFinished(() => void agent.close());
  const { port } = (await configOf(file)).restapi.listen;
  // An error means that another test has taken the port, which serves as well.
  await new Promise<unknown>((resolve) => agent.once('error', resolve).listen(port, '127.0.0.1', () => resolve(null)));

  await appendFile(file, 'tags: {nofailover: true}\n');
  expect(await scripted(file, ['init', '--yes', '--force'])).toContain('no longer in the file: tags');
  expect(await readFile(file, 'utf8')).toBe(first);

  await scripted(file, ['init', '--yes', '--force', '--name', 'renamed']);
  expect(await configOf(file)).toMatchObject({ name: 'renamed', ha: 'manage', restapi: { listen: { port } } });
});

describe('among clusters that the token may not read', () => {
  /** Writes the keys of a running agent named db-one. */
  async function publish(scope: string): Promise<void> {
    const [row] = await primary.query<{ id: string }>('select system_identifier::text as id from pg_control_system()');
    const connUrl = `postgres://${hostname()}:${primary.port}/postgres`;
    const session = JSON.parse(await consul.request('PUT', '/v1/session/create')) as { readonly ID: string };
    const member = encodeMember(aMember('db-one', { connUrl }));
    await consul.request('PUT', `/v1/kv/service/${scope}/initialize`, row?.id);
    await consul.request('PUT', `/v1/kv/service/${scope}/members/db-one?acquire=${session.ID}`, member);
    onTestFinished(async () => {
      await consul.request('DELETE', `/v1/kv/service/${scope}/?recurse`);
    });
  }
  const init = (file: string, secret: string, ...more: readonly string[]): Promise<string> =>
    scripted(file, ['init', '--yes', ...place(), '--token-file', '-', ...more], secret);

  test.each([
    ['found', []],
    ['15/main', ['--scope', '15/main']],
  ])('init finds the cluster %s and the name of its member', async (scope, options) => {
    await publish(scope);
    const file = fileOf(`among-${options.length}.yml`);
    const said = await init(file, await tokenFor(scope), ...options);
    expect(said).toContain(`Found the cluster in Consul: ${scope}`);
    expect(said).not.toContain('stop PostgreSQL');
    expect(await configOf(file)).toMatchObject({ scope, name: 'db-one' });
  });

  test('a name that init has guessed without a token gives way to the name of the running member', async () => {
    await publish('guessed');
    const file = fileOf('guessed.yml');
    await scripted(file, ['init', '--yes', '--scope', 'guessed', ...place()]);
    expect((await configOf(file)).name).not.toBe('db-one');
    await scripted(file, ['init', '--yes', '--force', '--token-file', '-'], await tokenFor('guessed'));
    expect((await configOf(file)).name).toBe('db-one');
  });

  test('init does not guess a name if keys of its own cluster are hidden', async () => {
    await publish('partial');
    const file = fileOf('partial.yml');
    const secret = await tokenFor('partial', 'key_prefix "service/partial/members/" { policy = "deny" }');
    expect(await init(file, secret)).toContain('the token may not read all keys below service/partial/');
    expect(existsSync(file)).toBe(false);
  });

  test('init accepts a token that may not list other keys, and finds its member in the scope that is typed', async () => {
    const [usual, config] = [consul, { acl: { enable_key_list_policy: true } }];
    const binary = await findConsul();
    consul = await startConsul(sandbox, {
      name: 'strict',
      consul: binary,
      current: true,
      mode: 'dev',
      acl: true,
      config,
    });
    onTestFinished(() => void (consul = usual));
    await publish('shop');
    const file = fileOf('typed.yml');
    await asked([file], [await tokenFor('shop')]);
    expect(await configOf(file)).toMatchObject({ scope: 'shop', name: 'db-one' });
  });
});
