import { describe, expect, test } from 'vitest';
import type { Member } from '../../src/domain/cluster.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const newest = (await completePostgres()).slice(-1);

describe.each(newest)('restart of several members, PostgreSQL $version', { timeout: 4 * timeoutMs }, ({ major }) => {
  const cluster = useCluster({
    members: twoStandbys,
    ha: 'manage',
    major,
    dynamicConfig: {
      synchronous_mode: true,
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const command = (line: string): Promise<string> =>
    slotkeeper(cluster().member('alpha'), ...line.split(' '), '--force');
  const onAll = (expression: string): Promise<readonly unknown[]> =>
    Promise.all(
      [...cluster().members.values()].map(
        async ({ server }) => (await server.query<{ value: string }>(`select ${expression}::text as value`))[0]?.value,
      ),
    );
  const untilAll = (what: string, holds: (member: Member, name: string) => boolean): Promise<unknown> =>
    eventually(
      async () =>
        [...(await cluster().read()).members].every(([name, { value }]) => value !== null && holds(value, name)),
      { what, timeoutMs },
    );
  const change = async (name: string, value: number): Promise<void> => {
    await command(`edit-config --pg ${name}=${value}`);
    await untilAll(`${name} to be pending`, (member) => member.pendingRestartReason.get(name)?.to === String(value));
  };
  const has = (member: Member, code: string): boolean => member.extras?.problems.includes(code) === true;
  const isReady = ({ role, slots }: Member): boolean =>
    role === 'primary' || slots.get('orders')?.verdict.kind === 'ready';
  const restarted = (output: string): readonly string[] => output.match(/(?<=restart on member )\w+/g) ?? [];

  test('stops at the first standby that does not start, which returns to its settings', async () => {
    await cluster().startAgents('alpha');
    await untilWhole(cluster(), ['alpha']);
    await cluster().startAgents('beta', 'gamma');
    await untilWhole(cluster());
    await untilAll('the slot to be ready', isReady);
    const [alpha, , gamma] = await onAll('pg_postmaster_start_time()');
    // Like huge_pages=on, this fails only in a real start, but it does so on every machine.
    await change('superuser_reserved_connections', 5000);
    await expect(command('restart --pending')).rejects.toThrow(/last working settings.*not restarted: gamma, alpha/s);
    expect(await onAll('pg_postmaster_start_time()')).toEqual([alpha, expect.any(String), gamma]);
    await untilAll('beta to report it', (member, name) => has(member, 'settings_reverted') === (name === 'beta'));
    await command('edit-config --pg superuser_reserved_connections=null');
    await untilAll('the problem to end', (member) => !has(member, 'settings_reverted') && !member.pendingRestart);
  });

  test('an invalid value hides no pending restart, and its problem ends with the correction', async () => {
    await command('edit-config --pg work_mem=lots');
    await untilAll('the problem', (member) => has(member, 'configuration_failed'));
    await change('max_connections', 120);
    await command('edit-config --pg work_mem=null');
    await untilAll('the problem to end', (member) => !has(member, 'configuration_failed'));
  });

  test('--rolling raises max_connections on the standbys, and then switches over', async () => {
    await untilAll('the slot to be ready', isReady);
    expect(restarted(await command('restart --rolling --pending'))).toEqual(['beta', 'gamma', 'alpha']);
    expect(await onAll(`current_setting('max_connections')`)).toEqual(['120', '120', '120']);
    expect(await untilWhole(cluster())).not.toBe('alpha');
  });

  test('--rolling lowers it on the primary first', async () => {
    const leader = await untilWhole(cluster());
    await change('max_connections', 40);
    expect(restarted(await command('restart --rolling'))[0]).toBe(leader);
    expect(await onAll(`current_setting('max_connections')`)).toEqual(['40', '40', '40']);
    await untilAll('nothing to be pending', (member) => !member.pendingRestart && isReady(member));
  });

  test('a lower limit stays pending on a standby that was restarted before the primary', async () => {
    const leader = cluster().member(await untilWhole(cluster()));
    const standby = [...cluster().members.values()].find((one) => one !== leader)!;
    await change('max_connections', 30);
    await command(`restart ${standby.name} ${leader.name}`);
    await untilWhole(cluster());
    await eventually(
      async () => {
        // A reload by somebody else makes the agent examine the settings again.
        await standby.server.query('select pg_reload_conf()');
        return (await standby.server.query(`select from pg_settings where pending_restart`)).length > 0;
      },
      { what: 'the lower value in the files of the standby', timeoutMs, intervalMs: 500 },
    );
    await untilAll('the restart to be pending', (member, name) => name !== standby.name || member.pendingRestart);
    await command(`restart ${standby.name} --pending`);
    expect(await standby.server.query('show max_connections')).toEqual([{ max_connections: '30' }]);
  });
});
