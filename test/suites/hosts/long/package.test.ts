import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { eventually } from '../../../support/eventually.ts';
import { builtDeb, debWithVersion } from '../../../support/hosts/deb.ts';
import { patiently, reboot, type Host } from '../../../support/hosts/hosts.ts';
import { startLoad, type Load } from '../../../support/hosts/load.ts';
import { password } from '../../../support/hosts/replication.ts';
import {
  agentPid,
  aptInstall,
  debianUnit,
  declareOrders,
  expectLongLease,
  longLease,
  postmasterPid,
  propertyOf,
  sql,
  startConf,
  untilAgentReplaced,
  untilNoUnitHasFailed,
  untilProtected,
  useSite,
} from '../../../support/hosts/site.ts';

/** Each test continues where the one before has ended, under the same load. */
describe('the life of the .deb with ha: manage', () => {
  const site = useSite('node1', 'node2', 'node3');
  let load: Load;
  const postmasters = (): Promise<readonly string[]> => Promise.all(site().members.map((host) => postmasterPid(host)));

  test('it is installed, and init takes over the running cluster', async () => {
    const { members, sandbox } = site();
    const older = await readFile(await debWithVersion('0.0.1', sandbox.folder));
    for (const host of members) {
      await aptInstall(host, older);
      await host.set(`PGPASSWORD=${password} slotkeeper init --yes --scope shop --ha manage`);
      const path = '/etc/slotkeeper/slotkeeper.yml';
      const file = parseDocument(await host.set(`cat ${path}`));
      file.setIn(['bootstrap', 'dcs', 'ttl'], longLease.ttl);
      await host.set(`cat > ${path}`, file.toString());
      await host.set('systemctl enable --now slotkeeper');
    }
    await declareOrders(members[0], '--set synchronous_mode=true --set postgresql.use_pg_rewind=true');
    expect((await untilProtected(site())).name).toBe('node1');
    await expectLongLease(members[0]);
    load = startLoad(site());
    await load.verify();
    expect(await members[0].set('slotkeeper doctor || true')).not.toContain('at boot');
  });

  test('an upgrade replaces every agent and no server', async () => {
    const before = await postmasters();
    for (const host of site().members.toReversed()) {
      const agent = await agentPid(host);
      await aptInstall(host, await readFile(builtDeb));
      await untilAgentReplaced(host, agent);
      await load.verify();
    }
    expect((await untilProtected(site())).name).toBe('node1');
    expect(await postmasters()).toEqual(before);
  });

  test('a killed agent returns, and its server keeps running', async () => {
    const before = await postmasters();
    for (const host of site().members) {
      const agent = await agentPid(host);
      await host.set(`kill -9 ${agent}`);
      await untilAgentReplaced(host, agent);
      await load.verify();
    }
    expect((await untilProtected(site())).name).toBe('node1');
    expect(await postmasters()).toEqual(before);
  });

  test('Debian’s unit is not left failed when the server that it started is killed', async () => {
    const [node1] = site().members;
    expect(await propertyOf(node1, debianUnit, 'ActiveState')).toBe('active');
    await node1.set(`kill -9 ${await postmasterPid(node1)}`);
    await expect
      .poll(() => propertyOf(node1, debianUnit, 'ActiveState'), { timeout: patiently.timeoutMs })
      .toBe('inactive');
    await untilProtected(site());
    await load.verify();
  });

  test('the agent, its lifeline and the postmaster share the unit’s OOM score; backends and callbacks do not', async () => {
    const leader = await untilProtected(site());
    const host = site().members.find((member) => member !== leader) ?? leader;
    expect(await propertyOf(host, 'slotkeeper', 'OOMScoreAdjust')).toBe('-900');
    expect(await propertyOf(host, 'slotkeeper', 'OOMPolicy')).toBe('continue');
    // A negative score needs CAP_SYS_RESOURCE, which a test machine may lack. Any other is inherited in the same way.
    const folder = '/etc/systemd/system/slotkeeper.service.d';
    await host.set(`mkdir ${folder} && cat > ${folder}/score.conf`, '[Service]\nOOMScoreAdjust=100\n');
    const callback = '#!/bin/sh\nwhile :; do cat /proc/$$/oom_score_adj > /tmp/callback; sleep 1; done\n';
    await host.set('cat > /usr/local/callback && chmod 755 /usr/local/callback', callback);
    await host.set(
      "sed -i 's|^postgresql:|&\\n  callbacks: { on_start: /usr/local/callback }|' /etc/slotkeeper/slotkeeper.yml",
    );
    await host.set('systemctl daemon-reload && systemctl restart slotkeeper');
    await untilProtected(site());
    const agent = await agentPid(host);
    const scoreOf = async (pid: string): Promise<string> => (await host.set(`cat /proc/${pid}/oom_score_adj`)).trim();
    expect(await scoreOf(agent)).toBe('100');
    expect(await scoreOf(`$(pgrep --parent ${agent} --full lifeline)`)).toBe('100');
    expect(await scoreOf(await postmasterPid(host))).toBe('100');
    expect(await sql(host, "select pg_read_file('/proc/self/oom_score_adj', 0, 10)")).toBe('0');
    await expect.poll(() => host.set('cat /tmp/callback'), { timeout: patiently.timeoutMs }).toBe('0\n');
    await host.set(`sed -i /callbacks:/d /etc/slotkeeper/slotkeeper.yml && rm -r ${folder}`);
  });

  test('a killed backend does not stop the agent', async () => {
    const leader = await untilProtected(site());
    const agent = await agentPid(leader);
    await leader.set(`pkill -9 --parent ${await postmasterPid(leader)} --full 'root shop'`);
    await load.verify();
    await untilProtected(site());
    expect(await agentPid(leader)).toBe(agent);
  });

  test('each host reboots in turn, and only its agent starts its server', async () => {
    for (const host of site().members) {
      await reboot(host);
      await untilProtected(site());
      await load.verify();
      expect(await propertyOf(host, debianUnit, 'InactiveExitTimestampMonotonic')).toBe('0');
      await untilNoUnitHasFailed(host);
    }
  });

  test('a removal stops the member’s server, which then does not start at boot', async () => {
    const leader = await untilProtected(site());
    expect(await leader.set('apt-get remove --yes slotkeeper')).toContain('will not start at boot');
    await load.verify();
    await reboot(leader);
    await expect(sql(leader, 'select 1')).rejects.toThrow('No such file or directory');
    await aptInstall(leader, await readFile(builtDeb));
    await leader.set('systemctl enable --now slotkeeper');
    await untilProtected(site());
    await load.verify();
  });

  test('a removal in a pause leaves the servers running, and Debian starts them at boot again', async () => {
    const leader = await untilProtected(site());
    const before = await postmasters();
    await leader.set('slotkeeper pause --wait');
    for (const host of site().members) {
      await host.set('apt-get purge --yes slotkeeper');
      expect(await host.set(`grep '^[^#]' ${startConf}`)).toBe('auto\n');
      expect(await host.set('find /etc /usr/lib /usr/bin -name "slotkeeper*" -not -path "/etc/postgresql/*"')).toBe('');
      await untilNoUnitHasFailed(host);
    }
    await load.verify();
    expect(await postmasters()).toEqual(before);
    await reboot(leader);
    await untilPrimary(leader);
    await load.verify();
  });
});

async function untilPrimary(host: Host): Promise<void> {
  await eventually(async () => (await sql(host, 'select pg_is_in_recovery()')) === 'f', {
    what: `a primary on ${host.name}`,
    ...patiently,
  });
}
