import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { builtDeb } from '../../../support/hosts/deb.ts';
import { patiently, reboot, type Host } from '../../../support/hosts/hosts.ts';
import { startLoad } from '../../../support/hosts/load.ts';
import { password } from '../../../support/hosts/replication.ts';
import {
  aptInstall,
  debianUnit,
  declareOrders,
  postmasterPid,
  propertyOf,
  startConf,
  untilProtected,
  useSite,
} from '../../../support/hosts/site.ts';

describe('the .deb with ha: observe', () => {
  const site = useSite('node1', 'node2');
  const standby = (): Host => site().members[1] ?? site().members[0];
  const unitState = (host: Host): Promise<string> => propertyOf(host, debianUnit, 'ActiveState');

  test('the servers stay Debian’s through a file copy, a reboot and the removal', async () => {
    const { members } = site();
    const original = await standby().set(`cat ${startConf}`);
    for (const host of members) {
      await aptInstall(host, await readFile(builtDeb));
      await host.set(`PGPASSWORD=${password} slotkeeper init --yes --scope shop && systemctl enable --now slotkeeper`);
    }
    await declareOrders(members[0]);
    await untilProtected(site());
    await expect.poll(() => unitState(standby()), { timeout: patiently.timeoutMs }).toBe('active');
    const load = startLoad(site());
    await reboot(standby());
    await untilProtected(site());
    for (const host of members) {
      const postmaster = await postmasterPid(host);
      await host.set('apt-get remove --yes slotkeeper');
      expect(await unitState(host)).toBe('active');
      expect(await postmasterPid(host)).toBe(postmaster);
      expect(await host.set(`cat ${startConf}`)).toBe(original);
    }
    await load.verify();
  });

  test('postgres may start and stop its server’s unit, and do nothing else', async () => {
    await aptInstall(standby(), await readFile(builtDeb));
    await standby().set('systemctl restart polkit');
    const asPostgres = (words: string): Promise<string> =>
      standby().set(`cd / && runuser -u postgres -- systemctl --no-ask-password ${words}`);
    await asPostgres(`stop ${debianUnit}`);
    await asPostgres(`start ${debianUnit}`);
    for (const verb of ['restart', 'reload', 'kill', 'reset-failed', 'mask'])
      await expect(asPostgres(`${verb} ${debianUnit}`), verb).rejects.toThrow(/authentication required|denied/i);
    await expect(asPostgres(`set-property ${debianUnit} CPUWeight=50`)).rejects.toThrow(
      /authentication required|denied/i,
    );
    await expect(asPostgres('stop consul')).rejects.toThrow(/authentication required|denied/i);
  });

  test('doctor accepts the file of init, and warns without its commands', async () => {
    const doctor = (): Promise<string> => standby().set('slotkeeper doctor || true');
    const file = '/etc/slotkeeper/slotkeeper.yml';
    expect(await doctor()).not.toMatch(/a rejoin needs|would restart the server without systemd/);
    await standby().set(`sed -i -E '/^ +(commands|start|stop):/d' ${file}`);
    expect(await doctor()).toContain(`systemctl stop ${debianUnit}`);
  });

  test('the unit of a server that is not managed stays failed after a crash', async () => {
    await standby().set(`kill -9 ${await postmasterPid(standby())}`);
    await expect.poll(() => unitState(standby()), { timeout: patiently.timeoutMs }).toBe('failed');
    // The failure has started this unit too. Here it is awaited.
    await standby().set('systemctl start slotkeeper-reset-failed@15-main');
    expect(await unitState(standby())).toBe('failed');
  });
});
