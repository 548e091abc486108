import { describe, expect, test } from 'vitest';
import { applyRole } from '../../support/hosts/ansible.ts';
import { reboot } from '../../support/hosts/hosts.ts';
import { startLoad } from '../../support/hosts/load.ts';
import {
  agentPid,
  debianUnit,
  postmasterPid,
  propertyOf,
  untilAgentReplaced,
  untilNoUnitHasFailed,
  untilProtected,
  useSite,
} from '../../support/hosts/site.ts';

describe('ha: manage under systemd', () => {
  const site = useSite('node1', 'node2', 'node3');

  test('the role takes over three hosts; no row is lost when the leader’s agent is killed and its host reboots', async () => {
    // The lease must outlast the start of an agent on a loaded machine.
    const variables = { slotkeeper_cluster_config: { synchronous_mode: true, ttl: 90 } };
    await applyRole(site(), variables);
    const leader = await untilProtected(site());
    const load = startLoad(site());
    // Each standby was restarted for the slot, outside of Debian's unit.
    for (const host of site().members) await untilNoUnitHasFailed(host);
    expect((await applyRole(site(), variables, `--limit=${leader.name}`)).changed).toEqual([0]);

    const [agent, postmaster] = [await agentPid(leader), await postmasterPid(leader)];
    await leader.set(`kill -9 ${agent}`);
    await untilAgentReplaced(leader, agent);
    await load.verify();
    expect(await postmasterPid(leader)).toBe(postmaster);

    await reboot(leader);
    await untilProtected(site());
    await load.verify();
    expect(await propertyOf(leader, debianUnit, 'InactiveExitTimestampMonotonic')).toBe('0');
    await untilNoUnitHasFailed(leader);
  });
});
