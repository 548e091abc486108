import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { CommandFailed } from '../sandbox/run.ts';
import { startedAt, untilAgent, untilNoProblem, untilReady } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

const newer = '{"format_version":3}';

describe('a synchronous cluster', () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    // The lease must outlast the restart of the agent on a loaded host.
    dynamicConfig: {
      ttl: 180,
      synchronous_mode: true,
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const doctor = (name: string): Promise<string> =>
    slotkeeper(cluster().member(name), 'doctor', '--json').catch((error: unknown) => {
      if (error instanceof CommandFailed) return error.output;
      throw error;
    });

  test('has a subscription that does not wait for the standby: doctor warns, and its fix works', async () => {
    await cluster().startAgents('alpha');
    await untilWhole(cluster(), ['alpha']);
    await cluster().startAgents('beta');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await untilStandbysAreSynchronous(cluster());
    const { server } = cluster().member('alpha');
    await server.query(
      `create subscription "Inbound" connection 'host=127.0.0.1 port=${server.port}' publication p with (connect = false)`,
    );
    const { findings } = JSON.parse(await doctor('alpha')) as { findings: readonly Record<string, string>[] };
    const found = findings.filter(({ subject }) => subject === 'subscription');
    expect(found).toMatchObject([{ state: 'warning' }]);
    await server.query(/ALTER .*;/.exec(found[0]?.['fix'] ?? '')?.[0] ?? '');
    expect(await doctor('alpha')).not.toContain('Inbound');
  });

  test('is downgraded after a format change: keys and files are reported and kept, and no server stops', async () => {
    const { consul, keys } = cluster();
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    const starts = (): Promise<readonly string[]> => Promise.all([startedAt(alpha.server), startedAt(beta.server)]);
    const before = await starts();
    const names = ['state.json', 'term', 'scope', 'slots.json', 'working-settings'];
    const paths = [
      ...names.map((name) => join(alpha.server.dataDir, `slotkeeper.${name}`)),
      join(beta.server.dataDir, 'slotkeeper.state.json'),
    ];
    const places = [
      ...paths.map((path) => ({ read: () => readFile(path, 'utf8'), write: (text: string) => writeFile(path, text) })),
      ...[keys.status, keys.terms].map((key) => ({
        read: () => consul.request('GET', `/v1/kv/${key}?raw`),
        write: (text: string) => consul.request('PUT', `/v1/kv/${key}`, text),
      })),
    ];
    const stored = (): Promise<readonly string[]> => Promise.all(places.map(({ read }) => read()));

    for (const { agent } of [beta, alpha]) {
      agent.process().signal('SIGUSR2');
      await agent.process().exited;
    }
    const originals = await stored();
    for (const { write } of places) await write(newer);
    await cluster().startAgents();
    await untilAgent(
      alpha,
      'five files and two keys',
      ({ slotkeeper: { problems } }) => problems.filter(({ code }) => code === 'format_too_new').length === 7,
    );
    expect(await untilWhole(cluster())).toBe('alpha');
    await alpha.server.query('create table written (id int)');
    expect(await doctor('alpha')).toContain('slotkeeper.state.json has format version 3');
    await expect(slotkeeper(alpha, 'reinit', 'test', 'beta', '--force')).rejects.toThrow('format version 3');
    await expect(slotkeeper(alpha, 'switchover', '--candidate', 'beta', '--force')).rejects.toThrow('format version 3');
    expect(await stored()).toEqual(places.map(() => newer));
    // A request that is still waiting would be carried out once the formats are readable again.
    await consul.request('DELETE', `/v1/kv/${keys.failover}`);

    for (const [index, { write }] of places.entries()) await write(originals[index] ?? '');
    for (const member of [alpha, beta]) await untilNoProblem(member, 'format_too_new');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    expect(await starts()).toEqual(before);
  });
});
