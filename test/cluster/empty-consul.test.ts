import { describe, expect, test } from 'vitest';
import { timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

describe('ha: manage, when Consul is replaced by an empty one', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', dynamicConfig: { synchronous_mode: true } });
  const member = (name: string) => cluster().member(name);
  const roles = { leader: '', standby: '' };

  test('the data that last ran as the primary leads again', async () => {
    await cluster().startAgents();
    roles.leader = await untilWhole(cluster());
    [roles.standby = ''] = await untilStandbysAreSynchronous(cluster());
    await member(roles.leader).server.query('create table kept as select 1 as id');
    // The indexes of the first Consul stay above those of the next ones.
    for (let count = 0; count < 300; count++) await cluster().consul.request('PUT', '/v1/kv/other', String(count));
    await cluster().consul.restart({ keepData: false });
    await eventually(async () => (await cluster().read()).terms !== null, { what: 'a new term', timeoutMs });
    expect(await untilWhole(cluster())).toBe(roles.leader);
  });

  // In CI, sim/lead/rescue has this case.
  if (isCiSelection) return;

  test('a standby leads only by the command that status prints', async () => {
    const [leader, standby] = [member(roles.leader), member(roles.standby)];
    await untilStandbysAreSynchronous(cluster());
    await leader.server.query('insert into kept values (2)');
    await Promise.all([cluster().consul.kill(), leader.agent.kill(), leader.server.kill()]);
    await cluster().consul.restart({ keepData: false });
    const sentence = await eventually(
      async () => {
        const printed = await slotkeeper(standby, 'status', '--json').catch(() => '{}');
        return /"sentence": ?"([^"]*--candidate[^"]*)"/.exec(printed)?.[1];
      },
      { what: 'status to print a command', timeoutMs },
    );
    expect(sentence).toMatch(new RegExp(`${roles.standby} \\(timeline \\d+, \\w+/\\w+\\) has the most data`));
    expect(await standby.server.query('select pg_is_in_recovery() as is')).toEqual([{ is: true }]);

    await slotkeeper(
      standby,
      ...(/`slotkeeper ([^`]*)`\. Risk: [^`]*$/.exec(sentence)?.[1] ?? '').split(' '),
      '--force',
    );
    expect(await untilWhole(cluster(), [roles.standby])).toBe(roles.standby);
    expect(await standby.server.query('select id from kept order by id')).toEqual([{ id: 1 }, { id: 2 }]);
  });
});
