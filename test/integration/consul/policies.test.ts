import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { agentSettings, openPorts, type RealPorts } from '../../../src/agent/ports.ts';
import { createSession } from '../../../src/agent/watch/session-creation.ts';
import { consulFindings } from '../../../src/commands/doctor/consul-checkup.ts';
import { releases } from '../../../src/commands/doctor/downgrade/recorded.ts';
import { sessionFindings } from '../../../src/commands/doctor/downgrade/session.ts';
import type { SkippedCheck } from '../../../src/commands/doctor/skipped.ts';
import { statusCheck } from '../../../src/commands/status/status-check.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { agentPolicy, readerPolicy } from '../../../src/consul/policy.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';
import { slotsCheckId } from '../../../src/domain/service.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { freePort } from '../../sandbox/ports.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { never, sessionSpec } from './fixtures.ts';

const waiting = { timeout: 20_000, interval: 100 };
const opened: RealPorts[] = [];
let sandbox: Sandbox;
let server: ConsulAgent;
let dnsPort: number;
let policies = 0;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  dnsPort = await freePort();
  const config = { ports: { dns: dnsPort } };
  server = await startConsul(sandbox, { consul: await findConsul(), current: true, mode: 'dev', acl: true, config });
}, 120_000);

afterAll(async () => {
  for (const { consul } of opened) consul.close();
  await sandbox.close();
});

async function tokenWith(Rules: string): Promise<string> {
  const Name = `policy-${(policies += 1)}`;
  await server.request('PUT', '/v1/acl/policy', JSON.stringify({ Name, Rules }));
  const token = await server.request('PUT', '/v1/acl/token', JSON.stringify({ Policies: [{ Name }] }));
  return (JSON.parse(token) as { readonly SecretID: string }).SecretID;
}

test('the check of a downgrade tries the session that the older release would create', async () => {
  const findingsWith = async (version: string, rules: string) => {
    const { config, consul } = await memberOf('older', rules);
    return sessionFindings(
      releases.find((each) => each.version === version)!,
      config,
      consul,
      never,
    );
  };
  const printed = agentPolicy({ namespace: 'service', scope: 'older' });
  const findings = await findingsWith('0.2.0', printed);
  expect(findings).toMatchObject([{ state: 'error' }]);
  const advised = /node ".*/.exec(textOf(findings[0]!.fix) ?? '')?.[0];
  expect(await findingsWith('0.2.0', `${printed}\n${advised}`)).toEqual([]);
  expect(await server.request('GET', '/v1/session/list')).not.toContain('slotkeeper doctor');
});

/** The Consul side of a member of that scope, whose token has these rules. */
async function memberOf(scope: string, rules = agentPolicy({ namespace: 'service', scope })) {
  const consul = { url: server.url, token: await tokenWith(rules) };
  const read = decodeAgentConfig(JSON.stringify({ scope, name: 'a', consul, postgresql: { data_dir: '/data' } }), {});
  if ('problems' in read) throw new Error(read.problems.map(({ what }) => what).join('; '));
  const ports = openPorts(read.config);
  opened.push(ports);
  const { sessionNode, service, keys } = agentSettings(read.config, '1');
  const session = async () => {
    const spec = sessionSpec(sessionNode === null ? {} : { node: sessionNode });
    const { made } = await createSession(ports, spec, null, 5_000, never);
    if (typeof made === 'string') throw new Error(made);
    const [info] = JSON.parse(await server.request('GET', `/v1/session/info/${made.id}`)) as { Node: string }[];
    return { id: made.id, node: info?.Node, deniedNode: made.deniedNode };
  };
  const register = async (): Promise<void> => {
    for (const { id, name } of [service, service.monitoring ?? service]) {
      const checks = [{ kind: 'ttl' as const, id: slotsCheckId(id), name: 'slots', ttlSeconds: 600 }];
      await ports.consul.registerService(
        { id, name, tags: ['primary'], address: '127.0.0.7', port: 5432, checks },
        never,
      );
      await ports.consul.updateTtlCheck(slotsCheckId(id), id === service.id ? 'passing' : 'critical', 'lost', never);
    }
  };
  return { config: read.config, consul: ports.consul, keys, session, register };
}

async function services(): Promise<readonly string[]> {
  return Object.keys(JSON.parse(await server.request('GET', '/v1/catalog/services')) as object);
}

describe("the agents' policy", () => {
  test.each(['pg_main', '15/main', 'Shop.EU', 'a "b" ${c:\\é'])('is sufficient for the scope %s', async (scope) => {
    const { consul, keys, session, register } = await memberOf(scope);
    const { id, deniedNode } = await session();
    expect(deniedNode).toBeNull();
    const locked = await consul.transact([{ verb: 'lock', key: keys.leader, value: 'a', session: id }], never);
    expect(locked.kind).toBe('done');
    await register();
  });

  test('does not reach the sessions of a scope with a longer name', async () => {
    const [shop, staging] = [await memberOf('shop'), await memberOf('shop-staging')];
    const { id, node = '' } = await staging.session();
    await expect(shop.consul.destroySession(id, never)).rejects.toMatchObject({ statusCode: 403 });
    expect(await shop.consul.registerNode({ name: node, address: '127.0.0.1' }, never)).toBe('denied');
    expect(await staging.consul.renewSession(id, never)).toBe('renewed');
  });

  test('works as a copy of policy.hcl with a scope that has an underscore, and can be replaced later', async () => {
    const shipped = await readFile(new URL('../../../consul/policy.hcl', import.meta.url), 'utf8');
    const copied = await memberOf('by_hand', shipped.replaceAll('demo', 'by_hand'));
    expect(await copied.session()).toMatchObject({ node: 'slotkeeper:by_hand:a', deniedNode: null });
    await copied.register();
    await expect.poll(services, waiting).toEqual(expect.arrayContaining(['by_hand', 'by_hand-slots']));
    const warnings = (await consulFindings(copied.config, never)).filter(({ state }) => state === 'warning');
    expect(warnings.map(({ found }) => found)).toContain(
      'the token may not write the service by-hand, so it is registered as by_hand',
    );
    await (await memberOf('by_hand')).register();
    await expect.poll(services, waiting).toEqual(expect.arrayContaining(['by-hand', 'by-hand-slots']));
    expect(await consulFindings((await memberOf('by_hand')).config, never)).toContainEqual(
      expect.objectContaining({ state: 'ok', found: 'alert on the checks of the service by-hand-slots' }),
    );
  });

  test('leaves doctor with checks that it reports as skipped', async () => {
    const skippedWith = async (more: string): Promise<readonly string[]> => {
      const member = await memberOf('checked', `${agentPolicy({ namespace: 'service', scope: 'checked' })}\n${more}`);
      const skipped: SkippedCheck[] = [];
      await consulFindings(member.config, never, (check) => void skipped.push(check));
      await member.register();
      return skipped.map(({ subject }) => subject);
    };
    expect(await skippedWith('')).toEqual(['Consul service', 'raft_multiplier, dns_config']);
    expect(await skippedWith('agent_prefix "" { policy = "read" }')).toEqual([]);
  });
});

test.each([
  ['the policy of 0.2.0', 'one', 'slotkeeper-one-', 'slotkeeper-one-', 'slotkeeper-one-a'],
  ['that policy with all nodes', 'two', '', 'slotkeeper-two-', 'slotkeeper-two-a'],
  ['the policy of 0.1.0', 'three', null, '', 'consul'],
])('%s still gives a session', async (_policy, scope, nodes, sessions, expected) => {
  const nodeRule = nodes === null ? '' : `node_prefix "${nodes}" { policy = "write" }`;
  const member = await memberOf(scope, `${nodeRule}\nsession_prefix "${sessions}" { policy = "write" }`);
  const { node, deniedNode } = await member.session();
  expect(node).toBe(expected);
  expect(deniedNode).toBe(expected === 'consul' ? `slotkeeper:${scope}:a` : null);
});

test("the readers' policy is sufficient for DNS, consul watch and the keys, and allows no write", async () => {
  const { consul, keys, register } = await memberOf('read_me');
  await register();
  await consul.transact([{ verb: 'set', key: keys.config, value: '{}' }], never);
  const token = await tokenWith(readerPolicy({ namespace: 'service', scope: 'read_me' }));

  const { file } = await findConsul();
  const watch = ['watch', `-http-addr=${server.url}`, '-type=checks', '-service=read-me-slots'];
  const watched = async (): Promise<unknown> =>
    JSON.parse(await run(file, watch, { env: { CONSUL_HTTP_TOKEN: token } }));
  await expect.poll(watched, waiting).toMatchObject([{ ServiceName: 'read-me-slots', Status: 'critical' }]);

  const checked = async (env: Readonly<Record<string, string>>): Promise<string> => {
    const said: string[] = [];
    const say = (line: string): void => void said.push(line);
    const access = { configFile: null, consul: server.url, scope: 'read_me', namespace: null, tokenFile: null };
    const quiet = { columns: null, colour: false, onHangup: () => undefined, stop: never, confirm: null };
    const code = await statusCheck(access, { ...quiet, env, out: say, err: say, readInput: () => Promise.resolve('') });
    return `${code} ${said.join('\n')}`;
  };
  expect(await checked({})).toMatch(/^3 SLOTKEEPER UNKNOWN - Consul returned no keys .* token /);
  expect(await checked({ CONSUL_HTTP_TOKEN: token })).toMatch(/^2 SLOTKEEPER CRITICAL - There is no leader/);

  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dnsPort}`]);
  const primary = (): Promise<string[]> => resolver.resolve4('primary.read-me.service.consul');
  await expect(primary()).rejects.toMatchObject({ code: 'ENOTFOUND' });
  await server.request('PUT', '/v1/agent/token/default', JSON.stringify({ Token: token }));
  await expect.poll(primary, waiting).toEqual(['127.0.0.7']);

  const reader = clientOf(server.address, { token });
  expect((await reader.readPrefix(keys.prefix, { index: 0, waitMs: 0, signal: never })).entries).toHaveLength(1);
  await expect(reader.transact([{ verb: 'delete', key: keys.config }], never)).rejects.toThrow(/Permission denied/);
  reader.close();
});
