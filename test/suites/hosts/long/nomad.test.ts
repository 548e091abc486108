// The Nomad job on booted hosts that have the .deb. Each test continues with the cluster of the previous one.

import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { condaProgram } from '../../../sandbox/fetch-conda.ts';
import { Sandbox } from '../../../sandbox/processes.ts';
import { eventually } from '../../../support/eventually.ts';
import { builtDeb } from '../../../support/hosts/deb.ts';
import { bootHosts, type Host, patiently, reboot, thisMachine } from '../../../support/hosts/hosts.ts';
import { type Load, startLoad } from '../../../support/hosts/load.ts';
import { startConsulOn } from '../../../support/hosts/replication.ts';
import { aptInstall, declareOrders, type Site, sql, untilProtected } from '../../../support/hosts/site.ts';

/** It must survive the template and YAML. */
const password = `a "b" #c: 'd' \\e`;
const common = 'data_dir = "/var/lib/nomad"\ndisable_update_check = true\nlog_level = "warn"\n';
const server = `${common}server {\n enabled = true\n bootstrap_expect = 1\n}`;
// The list of fingerprinters omits those that ask the metadata services of clouds.
const client = `${common}
client {
  enabled           = true
  servers           = ["10.0.0.1"]
  network_interface = "eth0"
  cpu_total_compute = 2000
  max_kill_timeout  = "2m"
  meta { slotkeeper_scope = "shop" }
  options = {
    "fingerprint.allowlist" = "arch,cgroup,consul,cpu,host,memory,network,nomad,signal,storage"
    "driver.allowlist"      = "raw_exec"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}`;
const unit = `[Unit]
After=consul.service
[Service]
ExecStartPre=sh -c 'until consul kv put started; do sleep 1; done'
ExecStart=nomad agent -config=/etc/nomad.hcl
TimeoutSec=5min
[Install]
WantedBy=multi-user.target
`;

const sandbox = await Sandbox.open();
let control: Host;
let site: Site;
let load: Load;

function until<T>(what: string, ask: () => Promise<T>): Promise<unknown> {
  return eventually(ask, { what, timeoutMs: 2 * patiently.timeoutMs, intervalMs: 2_000 });
}

function putPasswords(rest: string): Promise<string> {
  const Items = { superuser_password: password, replication_password: password, rest_password: rest };
  return control.set('nomad var put -force -in=json nomad/jobs/slotkeeper -', JSON.stringify({ Items }));
}

async function deploy(version: number, memoryMb: number): Promise<void> {
  const job = await readFile(new URL('../../../../deploy/nomad/slotkeeper.nomad.hcl', import.meta.url));
  await control.set(`nomad job run -detach -var bin_dir=/usr/lib/postgresql/15/bin -var memory_mb=${memoryMb} -`, job);
  await until(`the deployment of version ${version}`, async () => {
    const listed = await control.set('nomad job deployments -json slotkeeper');
    const all = JSON.parse(listed) as readonly { JobVersion: number; Status: string }[];
    return all.some(({ JobVersion, Status }) => JobVersion === version && Status === 'successful');
  });
}

/** Throws if no agent runs. */
async function agentPid({ set }: Host): Promise<string> {
  return (await set("pgrep --full '/[b]in.js agent /var/lib/nomad/'")).trim();
}

beforeAll(async () => {
  const hosts = await bootHosts(sandbox, thisMachine, 'control', 'node1', 'node2', 'node3');
  const [first, member, ...others] = hosts;
  if (first === undefined || member === undefined) throw new Error('hosts are missing');
  control = first;
  site = { sandbox, members: [member, ...others] };
  await startConsulOn(hosts);
  for (const host of site.members) {
    await aptInstall(host, await readFile(builtDeb));
    // For the commands.
    await host.set('echo "scope: shop" > /etc/slotkeeper/slotkeeper.yml');
  }
  const nomad = await readFile(await condaProgram('nomad', '1.11.3'));
  for (const [index, { set }] of hosts.entries()) {
    await set('cat > /usr/bin/nomad && chmod 755 /usr/bin/nomad', nomad);
    const advertise = ['http', 'rpc', 'serf'].map((port) => `${port} = "10.0.0.${index + 1}"`).join('\n');
    await set('cat > /etc/nomad.hcl', `${index === 0 ? server : client}\nadvertise {\n${advertise}\n}\n`);
    await set('cat > /etc/systemd/system/nomad.service && systemctl enable --now nomad', unit);
  }
});

beforeEach(() =>
  onTestFailed(async () => {
    const logs = 'journalctl --lines=20 --unit=nomad; tail --lines=40 /var/lib/nomad/alloc/*/alloc/logs/agent.*';
    for (const { name, set } of [control, ...site.members]) console.error(`${name}:\n${await set(logs).catch(String)}`);
  }),
);

afterAll(() => sandbox.close());

test('the job makes a cluster', async () => {
  await until('Nomad to store the passwords', () => putPasswords('first'));
  await until('three clients', async () => (await control.set('nomad node status')).match(/ ready$/gm)?.length === 3);
  await deploy(0, 2048);
  const name = await site.members[0].set('consul kv get service/shop/leader');
  const leader = site.members.find((host) => host.name === name.trim());
  if (leader === undefined) throw new Error(`the leader is ${name}`);
  await leader.set('cd / && runuser -u postgres -- createdb shop');
  await sql(leader, 'create role root superuser login; create table orders (id int primary key)');
  await sql(leader, 'create publication orders for table orders');
  await declareOrders(leader);
  await untilProtected(site);
  load = startLoad(site);
  await load.verify();
});

test('a changed variable reloads the agent, and does not restart the server', async () => {
  const leader = await untilProtected(site);
  const identity = async (): Promise<readonly string[]> => [
    await agentPid(leader),
    await sql(leader, 'select pg_postmaster_start_time()'),
  ];
  const before = await identity();
  await putPasswords('second');
  const request = `{ method: 'POST', headers: { Authorization: 'Basic ${btoa('operator:second')}' } }`;
  const script = `fetch('http://127.0.0.1:8008/reload', ${request}).then(({ status }) => console.log(status))`;
  await until('the new password', async () => (await leader.set('/usr/lib/slotkeeper/node', script)).includes('202'));
  expect(await identity()).toEqual(before);
});

test("the slot survives when the leader's agent is killed", async () => {
  const leader = await untilProtected(site);
  const former = await agentPid(leader);
  await leader.set(`kill -9 ${former}`);
  await until('Nomad to restart the agent', async () => (await agentPid(leader)) !== former);
  await untilProtected(site);
  await load.verify();
});

test("the slot survives a reboot of the leader's host, which rejoins", async () => {
  await reboot(await untilProtected(site));
  await untilProtected(site);
  await load.verify();
});

test('the slot survives an update of the job', async () => {
  await deploy(1, 2000);
  await untilProtected(site);
  await load.verify();
});
