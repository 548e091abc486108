import { describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { byUnit } from '../../../src/commands/init/server-commands.ts';
import { applyRole } from '../../support/hosts/ansible.ts';
import { followHintOnHost } from '../../support/hosts/hints.ts';
import { reboot } from '../../support/hosts/hosts.ts';
import { type Load, startLoad } from '../../support/hosts/load.ts';
import {
  agentPid,
  debianUnit,
  expectLongLease,
  postmasterPid,
  propertyOf,
  startConf,
  untilAgentReplaced,
  untilNoUnitHasFailed,
  untilProtected,
  useSite,
} from '../../support/hosts/site.ts';

describe('ha: manage under systemd', () => {
  const site = useSite('node1', 'node2', 'node3');
  let load: Load;

  test('the role takes over three hosts; no row is lost when the leader’s agent is killed and its host reboots', async () => {
    await applyRole(site());
    const leader = await untilProtected(site());
    await expectLongLease(leader);
    load = startLoad(site());
    // Each standby was restarted for the slot, outside of Debian's unit.
    for (const host of site().members) await untilNoUnitHasFailed(host);
    expect((await applyRole(site(), {}, `--limit=${leader.name}`)).changed).toEqual([0]);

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

  test('the hints for units are followed on a standby, while it returns to ha: observe', async () => {
    const leader = await untilProtected(site());
    const standby = site().members.find((host) => host !== leader)!;
    await standby.set(`echo auto > ${startConf} && systemctl daemon-reload`);
    await followHintOnHost(standby, { steps: ['disableUnit'], subject: 'boot' });

    await standby.set('slotkeeper pause --wait && systemctl stop slotkeeper');
    const path = '/etc/slotkeeper/slotkeeper.yml';
    const file = parseDocument(await standby.set(`cat ${path}`));
    file.set('ha', 'observe');
    // A server with commands needs no bin_dir, and Debian has no pg_ctl on the PATH.
    file.deleteIn(['postgresql', 'bin_dir']);
    file.setIn(['postgresql', 'commands'], byUnit(debianUnit));
    await standby.set(`cat > ${path}`, file.toString());
    await followHintOnHost(standby, { steps: ['startAgent'], subject: 'agent' });
    await followHintOnHost(standby, { steps: ['returnToUnit'], subject: 'unit' });
    expect(await propertyOf(standby, debianUnit, 'MainPID')).toBe(await postmasterPid(standby));
    expect(await untilProtected(site())).toBe(leader);
    await load.verify();
  });
});
