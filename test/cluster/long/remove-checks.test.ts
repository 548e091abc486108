// The commands that `remove` prints for the checks on other hosts, where each member has a Consul agent of its own.

import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import process from 'node:process';
import { expect, test } from 'vitest';
import { agentPolicy } from '../../../src/consul/policy.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { timeoutMs, untilLeads } from '../../support/cluster-state.ts';
import { clusterForTest, type ClusterUnderTest, twoStandbys } from '../../support/cluster.ts';
import { editFile } from '../../support/member-file.ts';

async function agentToken({ consul }: ClusterUnderTest): Promise<string> {
  const policy = { Name: 'agent', Rules: agentPolicy({ namespace: 'service', scope: 'test' }) };
  await consul.request('PUT', '/v1/acl/policy', JSON.stringify(policy));
  const created = await consul.request('PUT', '/v1/acl/token', JSON.stringify({ Policies: [{ Name: 'agent' }] }));
  return (JSON.parse(created) as { readonly SecretID: string }).SecretID;
}

test.each([
  ['reads the catalog', ['gamma']],
  ["is an agent's", ['alpha', 'beta', 'gamma']],
])('with a token that %s, each command succeeds', { timeout: 3 * timeoutMs }, async (kind, expected) => {
  const cluster = await clusterForTest({ members: twoStandbys, major: 15, acl: true, consulClients: true });
  const token = kind === 'reads the catalog' ? cluster.consul.token! : await agentToken(cluster);
  for (const member of cluster.members.values()) await editFile(member, ({ consul }) => (consul['token'] = token));
  const instances = (): Promise<readonly string[] | null> =>
    cluster.client.instanceIds('test-slots', AbortSignal.timeout(timeoutMs));
  await cluster.startAgents();
  await untilLeads(cluster, 'alpha');
  await expect.poll(instances, { timeout: timeoutMs }).toHaveLength(3);
  for (const { agent } of cluster.members.values()) await agent.stop();
  await expect.poll(instances, { timeout: timeoutMs }).toEqual(['test-slots/gamma']);

  const args = [slotkeeperScript(), 'remove', '--config', cluster.member('alpha').agent.configFile];
  const removed = spawnSync(process.execPath, args, { input: 'test\nYes I am aware\n', encoding: 'utf8' });
  expect(removed).toMatchObject({ status: 0, stderr: '' });
  const printed = [...removed.stdout.matchAll(/^consul .* # on (\w+)$/gm)];
  const path = `${dirname((await findConsul()).file)}:${process.env['PATH'] ?? ''}`;
  for (const [command, name = ''] of printed) {
    const env = { PATH: path, CONSUL_HTTP_ADDR: cluster.member(name).consul.url, CONSUL_HTTP_TOKEN: token };
    expect(spawnSync('sh', ['-c', command], { env, encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
  }
  expect(printed.map(([, name]) => name)).toEqual(expected);
  await expect.poll(instances, { timeout: timeoutMs }).toEqual([]);
});
