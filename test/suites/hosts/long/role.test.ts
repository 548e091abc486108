import { describe, expect, test } from 'vitest';
import { applyRole, playRole } from '../../../support/hosts/ansible.ts';
import { debWithVersion } from '../../../support/hosts/deb.ts';
import { patiently } from '../../../support/hosts/hosts.ts';
import { startLoad, type Load } from '../../../support/hosts/load.ts';
import { password } from '../../../support/hosts/replication.ts';
import { agentPid, expectLongLease, postmasterPid, untilProtected, useSite } from '../../../support/hosts/site.ts';

/** Each test continues where the one before has ended. */
describe('the Ansible role', () => {
  const site = useSite('node1', 'node2', 'node3');
  let load: Load;
  const processes = (): Promise<unknown> =>
    Promise.all(site().members.map(async (host) => [await agentPid(host), await postmasterPid(host)]));

  test('check mode installs nothing', async () => {
    await applyRole(site(), {}, '--check');
    await site().members[0].set('test ! -e /usr/bin/slotkeeper');
  });

  test('it installs, configures and declares the slot', async () => {
    await applyRole(site());
    await expectLongLease(await untilProtected(site()));
    load = startLoad(site());
    await load.verify();
    expect(await site().members[0].set('stat --format "%U:%G %a" /etc/slotkeeper/slotkeeper.yml')).toBe(
      'root:postgres 640\n',
    );
  });

  test('a second run changes nothing', async () => {
    expect((await applyRole(site())).changed).toEqual([0, 0, 0]);
  });

  const restapi = { authentication: { username: 'operator', password } };
  test.each([
    [{ slotkeeper_slot: {} }, 'Unknown variable slotkeeper_slot;'],
    [{ slotkeeper_package: '/missing.deb' }, 'slotkeeper_package must be the path of a .deb'],
    [{ slotkeeper_config: `password=${password}` }, 'slotkeeper_config must be a mapping'],
    [{ slotkeeper_config: { scope: '{{ missing_scope }}', restapi } }, 'missing_scope is undefined'],
    [{ slotkeeper_config: { scope: 'shop', name: 'same' } }, 'need different member names'],
    [{ slotkeeper_config: { scope: 'shop', ha: 'manag', restapi } }, 'in slotkeeper_config'],
    [{ slotkeeper_slots: ['orders'] }, 'slotkeeper_slots must map'],
    [{ slotkeeper_slots: { 'Bad-Name': { type: 'logical' } } }, 'were not applied'],
  ])('it refuses %j, and changes nothing', async (variables, message) => {
    const { hasFailed, output, changed } = await playRole(site(), variables, '--limit=node1,node2');
    expect(output.slice(output.search(/^fatal/m))).toContain(message);
    expect({ hasFailed, changed }).toEqual({ hasFailed: true, changed: [0, 0] });
  });

  test('a changed file reloads the agents, and restarts nothing', async () => {
    const before = await processes();
    await applyRole(site(), { vault_rest_password: 'another' });
    for (const { set } of site().members) {
      const request =
        "exec 3<>/dev/tcp/127.0.0.1/8008; printf 'POST /reload HTTP/1.0\\r\\nAuthorization: Basic %s\\r\\n\\r\\n' $(printf operator:another | base64) >&3; head -1 <&3";
      await expect.poll(() => set(request), { timeout: patiently.timeoutMs }).toContain(' 202 ');
    }
    expect(await processes()).toEqual(before);
  });

  test('an upgrade goes host by host, the leader last, and restarts no server', async () => {
    const { members, sandbox } = site();
    // The leader is the first host of the inventory.
    expect(await untilProtected(site())).toBe(members[0]);
    const before = await Promise.all(members.map((host) => postmasterPid(host)));
    const variables = {
      slotkeeper_package: await debWithVersion('99.0.0', sandbox.folder),
      vault_rest_password: 'another',
    };
    const { output } = await applyRole(site(), variables);
    const steps = output.split(/^TASK /m).flatMap((task) => {
      const step = /^\[slotkeeper : (Install the package|Check that the leader is the same)\]/.exec(task)?.[1];
      const hosts = [...task.matchAll(/^(?:ok|changed): \[(\w+)\]/gm)].map(([, host]) => host);
      return step === undefined ? [] : [hosts.join()];
    });
    expect(steps).toEqual(['node2', 'node2', 'node3', 'node3', 'node1', 'node1']);
    await load.verify();
    expect(await untilProtected(site())).toBe(members[0]);
    expect(await Promise.all(members.map((host) => postmasterPid(host)))).toEqual(before);
  });
});
