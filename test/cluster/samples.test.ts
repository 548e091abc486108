import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { writeOwned } from '../sandbox/base-backup.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { oneInCi } from '../support/extent.ts';
import { readyMembers } from '../support/patroni/beside.ts';

const waiting = { timeout: 90_000, interval: 1_000 };

/** The settings that depend on the host. Everything else, `pg_hba` and the passwords included, stays as it is printed. */
const hostSettings: readonly string[] = [
  ...['scope', 'name', 'consul.host', 'restapi.listen', 'restapi.connect_address'],
  ...['listen', 'connect_address', 'data_dir', 'bin_dir', 'pgpass', 'parameters.unix_socket_directories'].map(
    (name) => `postgresql.${name}`,
  ),
];

/** Replaces the member's file with a sample: a YAML file, or the first YAML block of a page. */
async function useSample(path: string, { agent }: SandboxMember): Promise<void> {
  const text = await readFile(new URL(`../../${path}`, import.meta.url), 'utf8');
  const sample = parseDocument(/^```yaml\n(.*?)^```$/ms.exec(text)?.[1] ?? text);
  const host = parseDocument(await readFile(agent.configFile, 'utf8'));
  for (const keys of hostSettings.map((setting) => setting.split('.')))
    if (host.hasIn(keys)) sample.setIn(keys, host.getIn(keys));
  if (sample.hasIn(['consul', 'token_file'])) {
    const tokenFile = join(dirname(agent.configFile), 'consul.token');
    await writeOwned(tokenFile, 'ignored-without-acls');
    sample.setIn(['consul', 'token_file'], tokenFile);
  }
  await writeOwned(agent.configFile, sample.toString());
}

/** The declaration in the sample of docs/manage-a-cluster.md waits for this publication. */
async function createPublication({ server }: SandboxMember): Promise<void> {
  const login = { user: 'postgres', password: 'change-me', database: 'postgres' };
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, ...login });
  await client.connect();
  await client.query('create publication orders').finally(() => client.end());
}

const samples = [
  { path: 'docs/manage-a-cluster.md', ha: 'manage', declaresSlot: true },
  { path: 'compose/slotkeeper.yml', ha: 'manage', declaresSlot: false },
  { path: 'docs/install.md', ha: 'observe', declaresSlot: false },
] as const;

describe.each(oneInCi('last', samples))('the sample in $path', ({ path, ha, declaresSlot }) => {
  const cluster = useCluster({ members: oneStandby, major: 15, ha, agentUser: 'server' });

  test('forms a cluster with a slot that is ready on the standby', async () => {
    const alpha = cluster().member('alpha');
    for (const member of cluster().members.values()) await useSample(path, member);
    await cluster().startAgents('alpha');
    await expect
      .poll(async () => (await fetch(`${alpha.agent.restUrl}/primary`, { method: 'HEAD' })).status, waiting)
      .toBe(200);
    const slot = 'slots.orders={type: logical, database: postgres, plugin: pgoutput}';
    if (!declaresSlot) await slotkeeper(alpha, 'edit-config', '--force', '--set', slot);
    else await createPublication(alpha);
    await cluster().startAgents('beta');
    await expect.poll(() => readyMembers(alpha, 'orders'), waiting).toEqual(['beta']);
  });
});
