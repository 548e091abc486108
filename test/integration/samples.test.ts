// Configuration samples that no cluster test runs are checked by the program that they are for.

import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, test } from 'vitest';
import { parse, parseDocument } from 'yaml';
import { decodeAgentConfig } from '../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../src/config/dynamic.ts';
import { durationSeconds } from '../../src/consul/failure.ts';
import { isAtLeast } from '../sandbox/consul-server.ts';
import { findConsul } from '../sandbox/locate.ts';
import { promtool } from '../sandbox/promtool.ts';
import { run } from '../sandbox/run.ts';
import { debianPackages, librariesOf } from '../support/consumers/debian.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(`../../${file}`, import.meta.url));
const textOf = (file: string): Promise<string> => readFile(pathOf(file), 'utf8');
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  return () => rm(folder, { recursive: true });
});

/** The indented block of a page that begins with this YAML key. */
async function blockOf(page: string, key: string): Promise<string> {
  const block = (await textOf(page)).split('\n\n').find((text) => new RegExp(`^ {4,}${key}:`).test(text));
  if (block === undefined) throw new Error(`${page} has no block that begins with ${key}`);
  return block;
}

test.each(['compose/consul-client.hcl', 'compose/consul-server.hcl'])('Consul accepts %s', async (sample) => {
  const address = join(folder, 'address.json');
  await writeFile(address, JSON.stringify({ bind_addr: '127.0.0.1' }));
  expect(await run((await findConsul()).file, ['validate', pathOf(sample), address])).toContain('is valid');
});

test("the Compose trial's Consul servers start after a year offline", async () => {
  const { services } = parse(await textOf('compose/docker-compose.yml'), { merge: true }) as {
    readonly services: Readonly<Record<string, { readonly environment?: Readonly<Record<string, string>> }>>;
  };
  const added = ['consul1', 'consul2', 'consul3'].map((name) => services[name]?.environment?.['CONSUL_LOCAL_CONFIG']);
  const [text = '{}', ...others] = added;
  expect(others).toEqual([text, text]);
  const { server_rejoin_age_max: age = '' } = JSON.parse(text) as { readonly server_rejoin_age_max?: string };
  expect(durationSeconds(age)).toBeGreaterThan(365 * 24 * 3_600);

  const local = join(folder, 'local.json');
  await writeFile(local, JSON.stringify({ ...(JSON.parse(text) as object), bind_addr: '127.0.0.1' }));
  const consul = await findConsul();
  const said = await run(consul.file, ['validate', pathOf('compose/consul-server.hcl'), local]).catch(String);
  expect(said).toMatch(isAtLeast(consul, 1, 15) ? /is valid/ : /invalid config key server_rejoin_age_max/);
});

test('Prometheus accepts both of its samples', async () => {
  const shown = join(folder, 'prometheus.yml');
  await writeFile(shown, await blockOf('docs/monitoring.md', 'scrape_configs'));
  await copyFile(pathOf('docs/monitoring/alerts.yml'), join(folder, 'slotkeeper-alerts.yml'));
  expect(await run(await promtool(), ['check', 'config', shown, pathOf('compose/prometheus.yml')])).toContain(
    'SUCCESS',
  );
});

test('HAProxy accepts compose/haproxy.cfg', async () => {
  const unpacked = await debianPackages('haproxy');
  const file = join(folder, 'haproxy.cfg');
  // The check would look up the names of the containers.
  await writeFile(file, (await textOf('compose/haproxy.cfg')).replaceAll(/node(\d):/g, '127.0.0.$1:'));
  const env = { LD_LIBRARY_PATH: await librariesOf(unpacked) };
  expect(await run(join(unpacked, 'usr/sbin/haproxy'), ['-c', '-V', '-f', file], { env })).toContain('is valid');
});

test.each([
  ['docs/beside-patroni.md', 'postgresql'],
  ['docs/monitoring.md', 'restapi'],
  ['docs/security.md', 'consul'],
  ['docs/security.md', 'restapi'],
])("the fragment in %s fits into an agent's file", async (page, section) => {
  const file = parseDocument(/^```yaml\n(.*?)^```$/ms.exec(await textOf('docs/manage-a-cluster.md'))?.[1] ?? '');
  const fragment = parse(await blockOf(page, section)) as Record<string, object>;
  for (const [name, value] of Object.entries(fragment[section]!)) file.setIn([section, name], value);
  expect(decodeAgentConfig(file.toString(), {})).toMatchObject({ config: { unused: [] } });
});

test('the samples of the cluster configuration are valid', async () => {
  const standby = JSON.stringify(parse(await blockOf('docs/standby-cluster.md', 'standby_cluster')));
  for (const sample of [standby, await textOf('consul/config.json')])
    expect(decodeDynamicConfig(sample)).toMatchObject({ problems: [] });
});
