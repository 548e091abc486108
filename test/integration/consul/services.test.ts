import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import {
  type ServiceConfig,
  serviceReporter,
  withdrawMonitoring,
  withdrawRouting,
} from '../../../src/agent/act/service.ts';
import { watchFailedHosts } from '../../../src/agent/watch/failed-hosts.ts';
import { consulFindings } from '../../../src/commands/doctor/consul-checkup.ts';
import type { ConsulClient } from '../../../src/consul/client.ts';
import type { CheckState, ServiceState } from '../../../src/domain/service.ts';
import { clientConfig, clientOf } from '../../sandbox/consul-client.ts';
import { type ConsulAgent, startConsul, startConsulClient } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { passingInstances, serviceChecks } from '../../support/services.ts';
import { systemClock } from '../../support/system-clock.ts';
import { never } from './fixtures.ts';

const waiting = { timeout: 20_000, interval: 100 };
const lost: CheckState = { status: 'critical', output: 'orders: lost' };
const primary: ServiceState = { tags: ['primary'], checkPath: '/primary', slots: lost };
const monitoring = { id: 'demo-slots/a', name: 'demo-slots' };
const policy = await readFile(new URL('../../../consul/policy.hcl', import.meta.url), 'utf8');
const rest = createServer((_request, response) => response.end());

let sandbox: Sandbox;
let server: ConsulAgent;
let service: ServiceConfig;
let consul: ConsulClient;

function put(path: string, body: object): Promise<string> {
  return server.request('PUT', `/v1/${path}`, JSON.stringify(body));
}

async function tokenWith(Name: string, Rules: string): Promise<{ readonly token: string; readonly policyId: string }> {
  const { ID } = JSON.parse(await put('acl/policy', { Name, Rules })) as { readonly ID: string };
  const { SecretID } = JSON.parse(await put('acl/token', { Policies: [{ ID }] })) as { readonly SecretID: string };
  return { token: SecretID, policyId: ID };
}

function registerAsPatroni(): Promise<string> {
  const Check = { HTTP: service.restUrl, Interval: '1s' };
  return put('agent/service/register', { ID: 'demo/a', Name: 'demo', Tags: ['primary', 'master'], Check });
}

async function untilRouted(): Promise<void> {
  // The catalog follows the agent's own state, so a failure shows both.
  const state = async () => ({
    passing: await passingInstances(server, 'demo', 'master'),
    catalog: await serviceChecks(server, 'demo'),
    agent: await server.request('GET', '/v1/agent/checks'),
  });
  await expect.poll(async () => JSON.stringify(await state()), waiting).toContain('"passing":["demo/a"]');
}

async function untilCheckIs(name: string, status: string): Promise<void> {
  await expect
    .poll(() => serviceChecks(server, name), waiting)
    .toContainEqual(expect.objectContaining({ CheckID: `${name}/a:slots`, Status: status }));
}

beforeAll(async () => {
  sandbox = await Sandbox.open();
  server = await startConsul(sandbox, { consul: await findConsul(), current: true, mode: 'dev', acl: true });
  consul = clientOf(server.address, { token: (await tokenWith('shipped', policy)).token });
  await new Promise<void>((resolve) => rest.listen(0, '127.0.0.1', resolve));
  service = {
    ...{ id: 'demo/a', name: 'demo', monitoring, tags: [], address: '127.0.0.1', port: 5432 },
    restUrl: `http://127.0.0.1:${(rest.address() as AddressInfo).port}`,
    ...{ checkIntervalSeconds: 1, tlsSkipVerify: false, tlsServerName: null },
  };
});
afterEach(async () => {
  const registered = JSON.parse(await server.request('GET', '/v1/agent/services')) as object;
  for (const id of Object.keys(registered)) await put(`agent/service/deregister/${id}`, {});
});
afterAll(async () => {
  consul.close();
  rest.close();
  await sandbox.close();
});

test.each(['warning', 'critical'] as const)('slots that are %s do not hide the database', async (status) => {
  const services = serviceReporter(consul, service);
  await services.register({ ...primary, slots: { status: 'passing', output: '' } }, never);
  await services.report({ ...lost, status }, never);
  await untilCheckIs('demo-slots', status);
  await expect
    .poll(() => serviceChecks(server, 'demo'), waiting)
    .toContainEqual(expect.objectContaining({ Output: `${lost.output}\nAlert on the service demo-slots.` }));
  await untilRouted();
});

test('a new text changes the role check too, so that Consul copies its status to the catalog', async () => {
  const roleCheck = async () => (await serviceChecks(server, 'demo')).find(({ CheckID }) => CheckID === 'demo/a:role');
  const services = serviceReporter(consul, service);
  await services.register(primary, never);
  await untilRouted();
  const before = await roleCheck();
  await services.report({ ...lost, output: 'audit: lost' }, never);
  await expect.poll(roleCheck, waiting).not.toEqual(before);
  await untilRouted();
});

test("on request, the check of <scope> has the status of the member's slots, but not the cluster's", async () => {
  const services = serviceReporter(consul, { ...service, hasSlotsStatus: true });
  await services.register({ ...primary, slots: { ...lost, slotsStatus: 'passing' } }, never);
  await untilCheckIs('demo-slots', 'critical');
  await untilRouted();
  await services.report({ ...lost, slotsStatus: 'critical' }, never);
  await untilCheckIs('demo', 'critical');
  expect(await passingInstances(server, 'demo', 'master')).toEqual([]);

  await serviceReporter(consul, service).register(primary, never);
  await untilRouted();
});

test("on request, the check of <scope>-slots has the status of the member's slots, but not the cluster's", async () => {
  const services = serviceReporter(consul, { ...service, checksOwnSlots: true });
  await services.register({ ...primary, slots: { ...lost, slotsStatus: 'passing' } }, never);
  await untilCheckIs('demo-slots', 'passing');
  await services.report({ ...lost, slotsStatus: 'critical' }, never);
  await untilCheckIs('demo-slots', 'critical');
  await untilRouted();
});

test('a new text reaches the catalog at once, and an unchanged one causes no write', async () => {
  const services = serviceReporter(consul, service);
  const untilText = async (output: string): Promise<readonly unknown[]> => {
    const checks = async () => [
      ...(await serviceChecks(server, 'demo-slots')),
      ...(await serviceChecks(server, 'demo')),
    ];
    const texts = async () => (await checks()).filter(({ CheckID }) => CheckID.endsWith(':slots'));
    await expect
      .poll(texts, waiting)
      .toMatchObject([{ Output: output }, { Output: `Alert on the service demo-slots.\n${output}` }]);
    return texts();
  };
  await services.register({ ...primary, slots: { status: 'passing', output: 'first' } }, never);
  await untilText('first');
  await untilRouted();
  await services.report({ status: 'passing', output: 'second' }, never);
  const before = await untilText('second');
  expect(await passingInstances(server, 'demo', 'master')).toEqual(['demo/a']);
  await services.report({ status: 'passing', output: 'second' }, never);
  // Consul synchronizes everything that has changed together with a new service.
  await put('agent/service/register', { Name: 'marker' });
  await expect.poll(() => server.request('GET', '/v1/catalog/services'), waiting).toContain('marker');
  expect(await untilText('second')).toEqual(before);
});

test('the expired check of an older agent passes again, and outlasts its former TTL', async () => {
  const letExpire = async (Name: string): Promise<void> => {
    const Checks = [{ CheckID: `${Name}/a:slots`, Name: 'slots', TTL: '1s', Status: 'passing' }];
    await put('agent/service/register', { ID: `${Name}/a`, Name, Checks });
    await untilCheckIs(Name, 'critical');
  };
  await letExpire('demo');
  await serviceReporter(consul, service).register(primary, never);
  await letExpire('timer');
  await untilRouted();
});

test('a token for the service <scope> alone works, and <scope>-slots appears once it is allowed', async () => {
  const { token, policyId } = await tokenWith('narrow', 'service "demo" { policy = "write" }');
  const narrow = clientOf(server.address, { token });
  onTestFinished(() => narrow.close());
  const access = { ...clientConfig(server.address, { token }), checks: [], registerService: true };
  const doctor = async (): Promise<readonly string[]> =>
    (await consulFindings({ name: 'a', namespace: 'service', scope: 'demo', consul: access }, never)).flatMap(
      ({ subject, state }) => (state === 'ok' ? [] : subject),
    );
  const services = serviceReporter(narrow, service);
  await services.register(primary, never);
  expect(await services.report(lost, never)).toBe('updated');
  await untilRouted();
  expect(await doctor()).toContain('Consul service');
  await put(`acl/policy/${policyId}`, { Name: 'narrow', Rules: policy });
  await services.report(lost, never);
  await untilCheckIs('demo-slots', 'critical');
  expect(await doctor()).not.toContain('Consul service');
});

test('beside Patroni only <scope>-slots is touched', async () => {
  await registerAsPatroni();
  await serviceReporter(consul, { ...service, ...monitoring, monitoring: null }).register(primary, never);
  await untilCheckIs('demo-slots', 'critical');
  await untilRouted();
});

test.each([
  ['the alert', {}, 'warning'],
  ['the alert beside Patroni', { ...monitoring, monitoring: null }, 'warning'],
  ['its own slots at once with monitoring_check: slots', { checksOwnSlots: true }, 'critical'],
] as const)('<scope>-slots has %s', async (_, settings, status) => {
  const services = serviceReporter(consul, { ...service, ...settings });
  await services.register({ ...primary, slots: { ...lost, alert: { status: 'warning', output: '' } } }, never);
  await untilCheckIs('demo-slots', status);
  const restarted = serviceReporter(consul, { ...service, ...settings });
  await restarted.register({ ...primary, slots: { ...lost, alert: null } }, never);
  expect(await restarted.report({ ...lost, alert: null }, never)).toBe('updated');
  const checks = JSON.parse(await server.request('GET', '/v1/agent/checks')) as unknown;
  expect(checks).toMatchObject({ 'demo-slots/a:slots': { Status: status } });
});

test.each([
  ['warning', 1],
  ['passing', 0],
] as const)(
  'a restarted agent without an alert of its own renews a check that is %s %i times',
  async (status, times) => {
    const alert = { status, output: 'as before' };
    await serviceReporter(consul, service).register({ ...primary, slots: { ...lost, alert } }, never);
    const registerService = vi.fn(consul.registerService.bind(consul));
    const restarted = serviceReporter({ ...consul, registerService }, service);
    await restarted.register({ ...primary, slots: { ...lost, alert: null } }, never);
    expect(registerService.mock.calls.filter(([{ id }]) => id === monitoring.id)).toHaveLength(times);
    const checks = JSON.parse(await server.request('GET', '/v1/agent/checks')) as unknown;
    expect(checks).toMatchObject({ 'demo-slots/a:slots': { Status: status, Output: 'as before' } });
  },
);

test('a registration restarts the TTL of a check, and keeps its status', async () => {
  const checks = [{ kind: 'ttl', id: 'brief:slots', name: 'brief', ttlSeconds: 10, initialStatus: 'warning' }] as const;
  const spec = { id: 'brief', name: monitoring.name, tags: [], address: null, port: 1, checks };
  const status = async (): Promise<string | undefined> => {
    const all = JSON.parse(await server.request('GET', '/v1/agent/checks')) as Record<string, { Status: string }>;
    return all['brief:slots']?.Status;
  };
  onTestFinished(() => consul.deregisterService('brief', never));
  await consul.registerService(spec, never);
  await consul.updateTtlCheck('brief:slots', 'warning', '', never);
  const pastTtlMs = Date.now() + 12_000;
  const statuses = new Set<string | undefined>();
  await expect
    .poll(
      async () => {
        statuses.add(await status());
        await consul.registerService(spec, never);
        return Date.now();
      },
      { timeout: 30_000, interval: 500 },
    )
    .toBeGreaterThan(pastTtlMs);
  expect([...statuses]).toEqual(['warning']);
});

test('an agent that stops leaves the service to a Patroni that has registered it meanwhile', async () => {
  await serviceReporter(consul, service).register(primary, never);
  await registerAsPatroni();
  await withdrawRouting(consul, service, never);
  await withdrawMonitoring(consul, service, 'not_last', never);
  expect(await consul.localCheckIds(never)).toEqual(['service:demo/a']);
  await untilRouted();
});

test('a member whose Consul agent dies is reported, unless it runs on another host too', async () => {
  const client = await startConsulClient(sandbox, { consul: await findConsul(), server, name: 'doomed' });
  const register = (agent: ConsulAgent, member: string): Promise<string> =>
    agent.request('PUT', '/v1/agent/service/register', JSON.stringify({ ID: `hosts/${member}`, Name: 'hosts' }));
  await Promise.all([register(client, 'a'), register(client, 'moved'), register(server, 'moved')]);
  const instances = async (): Promise<unknown> => JSON.parse(await server.request('GET', '/v1/health/service/hosts'));
  await expect.poll(instances, waiting).toHaveLength(3);
  const reader = clientOf(server.address, { token: server.token ?? null });
  const changes: unknown[] = [];
  const watch = watchFailedHosts(reader, 'hosts', systemClock).subscribe({
    next: (change) => changes.push(change),
    error: (error: unknown) => changes.push(error),
  });
  onTestFinished(() => {
    watch.unsubscribe();
    reader.close();
  });
  await client.kill();
  await expect
    .poll(() => changes, waiting)
    .toMatchObject([{ present: true, problem: { code: 'leader_host_failed', subject: 'a' } }]);
});
