import { readFile } from 'node:fs/promises';
import { aclConfig } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import type { Host } from './hosts.ts';

export const password = 'top-s3cret';
/** The management token of a Consul with ACLs. */
export const managementToken = '5f0c8a52-7d1e-4b39-9c64-2a8e1d3b7f90';
const passwords = `*:*:*:*:${password}\n`;

/** As Debian's packages leave it, but reachable, with what docs/install.md asks for. */
const settings = { listen_addresses: '*', wal_level: 'logical' };
const access = ['host replication all 10.0.0.0/24 scram-sha-256', 'host all all 10.0.0.0/24 scram-sha-256'];

const consulUnit = (options: string): string => `[Unit]
Description=Consul
[Service]
ExecStart=/usr/bin/consul agent -data-dir=/var/lib/consul ${options}
[Install]
WantedBy=multi-user.target
`;

/** Hosts know each other by name, and each has a Consul agent. The first one's is the server; it also plays the warehouse `dwh`. */
export async function startConsulOn(hosts: readonly Host[], acl: 'none' | 'deny' = 'none'): Promise<void> {
  const names = hosts.map(({ name }, index) => `10.0.0.${index + 1} ${name}\n`).join('');
  const binary = await findConsul();
  const consul = await readFile(binary.file);
  for (const [index, host] of hosts.entries()) {
    await host.set('cat >> /etc/hosts', `${names}10.0.0.1 dwh\n`);
    await host.set('cat > /usr/bin/consul && chmod 755 /usr/bin/consul', consul);
    const role = index === 0 ? '-server -bootstrap-expect=1' : '-retry-join=10.0.0.1';
    const options = [`-bind=10.0.0.${index + 1}`, role];
    if (acl === 'deny') {
      await host.set(
        'cat > /etc/consul.json',
        JSON.stringify({ acl: aclConfig(binary, managementToken, index === 0) }),
      );
      options.push('-config-file=/etc/consul.json');
    }
    await host.set('cat > /etc/systemd/system/consul.service', consulUnit(options.join(' ')));
    await host.set('systemctl enable --now consul');
    await host.set('umask 077; cat > .pgpass', passwords);
  }
}

/** Plain streaming replication from the first host to the others, each through a slot. There is a database `shop` with a publication `orders`. */
export async function startReplication([primary, ...standbys]: readonly [Host, ...Host[]], major = 15): Promise<void> {
  const data = `/var/lib/postgresql/${major}/main`;
  const unit = `postgresql@${major}-main`;
  for (const host of [primary, ...standbys]) {
    for (const [name, value] of Object.entries(settings))
      await host.set(`pg_conftool ${major} main set ${name} '${value}'`);
    await host.set(`cat >> /etc/postgresql/${major}/main/pg_hba.conf`, `${access.join('\n')}\n`);
  }
  await primary.set(`systemctl restart ${unit}`);
  const sql = `create role repl login replication password '${password}'; alter role postgres password '${password}';`;
  await primary.set(
    'cd / && runuser -u postgres -- psql --host=/run/postgresql --set=ON_ERROR_STOP=1',
    `${sql}\ncreate database shop;\n\\connect shop\ncreate publication orders;`,
  );
  for (const { name, set } of standbys) {
    await set(`systemctl stop ${unit} && rm -r ${data}`);
    await set(`umask 077; cat > ~postgres/.pgpass && chown postgres: ~postgres/.pgpass`, passwords);
    const copy = `pg_basebackup --checkpoint=fast --pgdata=${data} --write-recovery-conf --create-slot --slot=${name}`;
    await set(
      `cd / && runuser -u postgres -- ${copy} --dbname='host=${primary.name} user=repl application_name=${name}'`,
    );
    await set(`systemctl start ${unit}`);
  }
}

/** What a person knows who is asked. */
export const answers = [
  [/The name of the cluster.*: $/, 'shop'],
  [/Password.*: $/, password],
  [/\[y\/N\] $/, 'y'],
  [/\]: $/, ''],
] as const;
