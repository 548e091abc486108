import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { builtDeb } from '../../../support/hosts/deb.ts';
import { type Host, patiently } from '../../../support/hosts/hosts.ts';
import { type Load, startLoad } from '../../../support/hosts/load.ts';
import { password } from '../../../support/hosts/replication.ts';
import {
  aptInstall,
  debianUnit,
  declareOrders,
  postmasterPid,
  propertyOf,
  sql,
  untilNoUnitHasFailed,
  untilProtected,
  useSite,
} from '../../../support/hosts/site.ts';

describe('demote and rejoin under systemd', () => {
  const site = useSite('node1', 'node2');
  const node1 = (): Host => site().members[0];
  const node2 = (): Host => site().members[1]!;
  const configurationOf = ({ set }: Host): Promise<string> =>
    set('cd /etc/postgresql/15/main && find . -type f | sort | xargs cat');
  let load: Load;

  async function expectRejoined(standby: Host): Promise<void> {
    expect(await untilProtected(site())).not.toBe(standby);
    expect(await propertyOf(standby, debianUnit, 'MainPID')).toBe(await postmasterPid(standby));
    await untilNoUnitHasFailed(standby);
    await load.verify();
  }

  test("a switchover as the server's user, by the commands that init has written", async () => {
    for (const host of site().members) {
      await aptInstall(host, await readFile(builtDeb));
      await host.set('systemctl restart polkit');
      await host.set('pg_conftool 15 main set wal_log_hints on && pg_conftool 15 main set wal_keep_size 256MB');
      await host.set(`systemctl restart ${debianUnit}`);
      await host.set(`PGPASSWORD=${password} slotkeeper init --yes --scope shop && systemctl enable --now slotkeeper`);
    }
    await declareOrders(node1(), '--set slots.node1.type=physical --set slots.node2.type=physical');
    await untilProtected(site());
    load = startLoad(site());
    await load.verify();
    const asPostgres = (host: Host, command: string): Promise<string> =>
      host.set(`cd / && runuser -u postgres -- slotkeeper ${command}`);
    await asPostgres(node1(), 'demote');
    await asPostgres(node2(), 'promote');
    await asPostgres(node1(), 'rejoin');
    await expectRejoined(node1());
  });

  test("a rewind and a rebuild as root find Debian's unit, and keep its configuration", async () => {
    for (const host of site().members)
      await host.set(`sed -i -E '/^ +(commands|start|stop):/d' /etc/slotkeeper/slotkeeper.yml`);
    const before = await configurationOf(node2());
    await node2().set('slotkeeper demote');
    await node1().set('slotkeeper promote');
    // The former primary is opened by mistake, without a listener.
    await node2().set(`cd / && rm /var/lib/postgresql/15/main/standby.signal && echo 'create table stray ()' |
      runuser -u postgres -- /usr/lib/postgresql/15/bin/postgres --single -D /etc/postgresql/15/main shop`);
    expect(await node2().set('slotkeeper rejoin --force')).toContain('with 1 commit');
    await expectRejoined(node2());
    expect(await sql(node2(), `select count(*) from pg_class where relname = 'stray'`)).toBe('0');
    expect(await node2().set('slotkeeper rejoin --rebuild')).toContain('ready');
    await expectRejoined(node2());
    await node2().set(`systemctl stop ${debianUnit} && rm -r /var/lib/postgresql/15/main`);
    await node2().set('slotkeeper rejoin');
    await expectRejoined(node2());
    expect(await configurationOf(node2())).toBe(before);
  });

  test('the unit of the proxy routes to the primary', async () => {
    await node2().set('umask 077; cat > /etc/slotkeeper/connect.env', 'OPTIONS=--scope shop --listen 127.0.0.1:6432\n');
    await node2().set('systemctl enable --now slotkeeper-connect');
    const ask = (): Promise<string> =>
      node2().set(`psql -XAt -h 127.0.0.1 -p 6432 -U postgres -c 'select pg_is_in_recovery()'`);
    expect((await eventually(ask, { what: 'the proxy', ...patiently })).trim()).toBe('f');
  });
});
