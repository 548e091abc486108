// `demote` and `rejoin` from the .deb, under systemd, with scram and Consul's ACLs. Each is killed at every step, and run again.

import { readFile } from 'node:fs/promises';
import { beforeAll, describe, expect, test } from 'vitest';
import { builtDeb } from '../../../support/hosts/deb.ts';
import type { Host } from '../../../support/hosts/hosts.ts';
import { type Load, startLoad } from '../../../support/hosts/load.ts';
import { managementToken, password } from '../../../support/hosts/replication.ts';
import {
  aptInstall,
  declareOrders,
  postmasterPid,
  propertyOf,
  sql,
  untilNoUnitHasFailed,
  untilProtected,
  useSiteWith,
} from '../../../support/hosts/site.ts';
import { majorsOr } from '../../../support/majors.ts';

/** A line that the command prints, and the seconds from that line to the kill. */
type Moment = readonly [line: string, seconds: number];

/** Throws if the command ends without that line. */
async function killAt({ set }: Host, command: string, [line, seconds]: Moment): Promise<void> {
  await set(`rm -f /tmp/output && mkfifo /tmp/output
    slotkeeper ${command} </dev/null >/tmp/output 2>&1 &
    exec 3</tmp/output
    while read -r said <&3; do
      echo "$said"
      [[ $said == *'${line}'* ]] || continue
      sleep ${seconds}
      kill -KILL $!
      wait
      exit 0
    done
    exit 1`);
}

/** A token with only the rules that the program prints. */
async function agentToken({ set }: Host): Promise<string> {
  const token = `-token=${managementToken}`;
  await set(`slotkeeper policy agent --scope shop | consul acl policy create ${token} -name shop -rules -`);
  const created = await set(`consul acl token create ${token} -policy-name shop -format=json`);
  return (JSON.parse(created) as { readonly SecretID: string }).SecretID;
}

describe.each(majorsOr([15, 18]))('demote and rejoin on PostgreSQL %i, with ACLs', (major) => {
  const site = useSiteWith({ major, acl: 'deny' }, 'node1', 'node2');
  const unit = `postgresql@${major}-main`;
  const configDir = `/etc/postgresql/${major}/main`;
  const configurationOf = ({ set }: Host): Promise<string> =>
    set(`cd ${configDir} && find . -type f | sort | xargs cat`);
  let load: Load;

  beforeAll(async () => {
    const { members } = site();
    for (const host of members) {
      await aptInstall(host, await readFile(builtDeb));
      await host.set('systemctl restart polkit');
      await host.set(`pg_conftool ${major} main set wal_log_hints on`);
      await host.set(`pg_conftool ${major} main set wal_keep_size 256MB`);
      await host.set(`systemctl restart ${unit}`);
    }
    const token = await agentToken(members[0]);
    for (const { set } of members) {
      await set(`PGPASSWORD=${password} slotkeeper init --yes --scope shop --token-file -`, token);
      await set('systemctl enable --now slotkeeper');
    }
    await expect(members[0].set('consul kv put service/shop/stray yes')).rejects.toThrow('403');
    await declareOrders(members[0], '--set slots.node1.type=physical --set slots.node2.type=physical');
    await untilProtected(site());
    load = startLoad(site());
  });

  async function roles(): Promise<readonly [primary: Host, standby: Host]> {
    const primary = await untilProtected(site());
    return [primary, site().members.find((host) => host !== primary)!];
  }

  async function expectRejoined(standby: Host, configuration: string): Promise<void> {
    expect(await untilProtected(site())).not.toBe(standby);
    // systemd may still be completing the start that a killed command has requested.
    await expect.poll(() => propertyOf(standby, unit, 'ActiveState'), { timeout: 30_000 }).toBe('active');
    expect(await propertyOf(standby, unit, 'MainPID')).toBe(await postmasterPid(standby, major));
    expect(await configurationOf(standby)).toBe(configuration);
    await untilNoUnitHasFailed(standby);
    await load.verify();
  }

  test("a switchover as the server's user", async () => {
    await load.verify();
    const [former, next] = await roles();
    const configuration = await configurationOf(former);
    await former.set('cd / && runuser -u postgres -- slotkeeper demote');
    await next.set('cd / && runuser -u postgres -- slotkeeper promote');
    await former.set('cd / && runuser -u postgres -- slotkeeper rejoin');
    await expectRejoined(former, configuration);
  });

  test('a server whose unit is still starting gets a fast shutdown, which waits for no client', async () => {
    const [, standby] = await roles();
    const configuration = await configurationOf(standby);
    const dropIn = `/etc/systemd/system/${unit}.service.d`;
    await standby.set(`mkdir -p ${dropIn} && cat > ${dropIn}/slow.conf`, '[Service]\nExecStartPost=/bin/sleep 5\n');
    await standby.set(`systemctl daemon-reload && systemctl stop ${unit} && systemctl start --no-block ${unit}`);
    await expect.poll(() => propertyOf(standby, unit, 'SubState'), { timeout: 30_000 }).toBe('start-post');
    await standby.set('slotkeeper rejoin --rebuild');
    await standby.set(`rm ${dropIn}/slow.conf && systemctl daemon-reload`);
    const log = await standby.set(`cat /var/log/postgresql/postgresql-${major}-main.log`);
    expect(log).not.toContain('received smart shutdown request');
    await expectRejoined(standby, configuration);
  });

  test.each<[Moment, Moment]>([
    [
      ['Writing a checkpoint', 0],
      ['has not diverged', 0.1],
    ],
    [
      ['Stopping', 0],
      ['Starting', 0],
    ],
    [
      ['Stopping', 0.1],
      ['Starting', 0.3],
    ],
    [
      ['has all of its WAL', 0],
      ['streams from', 0],
    ],
  ])('a switchover in which demote is killed at %j, and rejoin at %j', async (inDemote, inRejoin) => {
    const [former, next] = await roles();
    const configuration = await configurationOf(former);
    await killAt(former, 'demote', inDemote);
    expect(await former.set('slotkeeper demote')).toContain('has all of its WAL');
    await next.set('slotkeeper promote');
    await killAt(former, 'rejoin', inRejoin);
    expect(await former.set('slotkeeper rejoin')).toContain('1 of 1 slots ready');
    await expectRejoined(former, configuration);
  });

  test.each<[string, Moment]>([
    ['rejoin --force', ['has diverged', 0.1]],
    ['rejoin --force', ['Rewinding', 0.1]],
    ['rejoin --force', ['Rewinding', 0.7]],
    // Also "not installed": the consumer can move the slot beyond the WAL that the rewind has copied. It is then copied after the start.
    ['rejoin --force', ['nstalled', 0]],
    ['rejoin --force', ['Starting', 0.1]],
    ['rejoin --force --rebuild', ['Taking', 0.05]],
    ['rejoin --force --rebuild', ['Taking', 0.7]],
  ])('on a server that has diverged, %s is killed at %j', async (command, moment) => {
    const [former, next] = await roles();
    const configuration = await configurationOf(former);
    await former.set('slotkeeper demote');
    await next.set('slotkeeper promote');
    // The former primary is opened by mistake, without a listener.
    await former.set(`cd / && rm /var/lib/postgresql/${major}/main/standby.signal && echo 'create table stray ()' |
      runuser -u postgres -- /usr/lib/postgresql/${major}/bin/postgres --single -D ${configDir} shop`);
    await killAt(former, command, moment);
    expect(await former.set(`slotkeeper ${command}`)).toContain('1 of 1 slots ready');
    await expectRejoined(former, configuration);
    expect(await sql(former, `select count(*) from pg_class where relname = 'stray'`)).toBe('0');
  });
});
