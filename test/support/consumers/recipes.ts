// The recipes of docs/consumers.md, each with its sample file: only addresses and names of slots are put in.

import { chmod, writeFile } from 'node:fs/promises';
import { Resolver } from 'node:dns/promises';
import { join } from 'node:path';
import process from 'node:process';
import { Consumer } from '../../demo/consumer.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { freePort } from '../../sandbox/ports.ts';
import { run } from '../../sandbox/run.ts';
import type { ClusterUnderTest } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { isCiSelection } from '../extent.ts';
import { debezium } from './debezium.ts';
import { debianPackages, librariesOf } from './debian.ts';
import { fileOf, subscriptionOn, type Following } from './following.ts';
import { findPgbouncer } from './pgbouncer.ts';
import { sample, type Place, type Recipe } from './recipe.ts';

/** As the samples write the primary's address. */
const sampleHosts = 'host=node1,node2,node3 port=5432 dbname=shop';

function hostList({ cluster }: Place): string {
  const servers = [...cluster.members.values()].map(({ server }) => server);
  const [hosts, ports] = [servers.map(({ host }) => host), servers.map(({ port }) => port)];
  return `host=${hosts.join()} port=${ports.join()} dbname=postgres`;
}

/** The sample subscription in a database of its own, with that address of the primary. */
async function subscribe(slot: string, address: string, { subscriber, cluster }: Place): Promise<Following> {
  await subscriber.query(`create database ${slot}`);
  await subscriber.query('create table orders (id bigint primary key)', [], slot);
  const sql = await sample('subscription.sql', {
    [sampleHosts]: address,
    "slot_name = 'orders'": `slot_name = '${slot}'`,
  });
  const file = join(await cluster.sandbox.makeFolder(`subscription-${slot}`), 'subscription.sql');
  await writeFile(file, sql);
  const psql = join(subscriber.binDir, 'psql');
  const args = ['--no-psqlrc', '--set=ON_ERROR_STOP=1', `--file=${file}`, subscriber.connUrl(slot)];
  // A proxy may have just been started. HAProxy takes every server for the primary until its first checks.
  await eventually(async () => (await run(psql, args)) !== '', { what: `the subscription ${slot} to connect` });
  return subscriptionOn(subscriber, slot);
}

/** The same through something that leads to the primary. */
function subscribeThrough(port: number, slot: string, place: Place): Promise<Following> {
  return subscribe(slot, `host=127.0.0.1 port=${port} dbname=postgres`, place);
}

function severalHosts(): Recipe {
  const slot = 'hosts';
  const title = 'subscription, several hosts';
  return { title, slot, plugin: 'pgoutput', start: (place) => subscribe(slot, hostList(place), place) };
}

function throughConnect(): Recipe {
  const slot = 'connect';
  const start = (place: Place): Promise<Following> => subscribeThrough(place.connectPort, slot, place);
  return { title: 'subscription, slotkeeper connect', slot, plugin: 'pgoutput', start };
}

async function throughHaproxy(): Promise<Recipe> {
  const folder = await debianPackages('haproxy');
  const slot = 'haproxy';
  const start = async (place: Place): Promise<Following> => {
    const { cluster } = place;
    const port = await freePort();
    const home = await cluster.sandbox.makeFolder('haproxy');
    const file = join(home, 'haproxy.cfg');
    const changes: Record<string, string> = { '127.0.0.1:6432': `127.0.0.1:${port}` };
    for (const [index, { server, agent }] of [...cluster.members.values()].entries()) {
      const checked = `${server.host}:${server.port} port ${new URL(agent.restUrl).port}`;
      changes[` node${index + 1}:5432`] = ` ${checked}`;
    }
    await writeFile(file, await sample('haproxy.cfg', changes));
    await cluster.sandbox.spawn({
      name: 'haproxy',
      command: join(folder, 'usr', 'sbin', 'haproxy'),
      args: ['-db', '-f', file],
      logFile: join(home, 'haproxy.log'),
      env: { LD_LIBRARY_PATH: await librariesOf(folder) },
    });
    return subscribeThrough(port, slot, place);
  };
  return { title: 'subscription, HAProxy', slot, plugin: 'pgoutput', start };
}

async function throughPgbouncer(): Promise<Recipe> {
  const command = await findPgbouncer();
  const slot = 'pgbouncer';
  const start = async (place: Place): Promise<Following> => {
    const { sandbox } = place.cluster;
    const port = await freePort();
    const home = await sandbox.makeFolder('pgbouncer', 'server');
    const folder = await sandbox.makeFolder('pgbouncer-files');
    const [file, users] = [join(folder, 'pgbouncer.ini'), join(folder, 'userlist.txt')];
    await writeFile(users, '"repl" ""\n');
    const changes = {
      'shop = host=127.0.0.1 port=6432': `postgres = host=127.0.0.1 port=${place.connectPort}`,
      'listen_port = 6433': `listen_port = ${port}`,
      '/etc/pgbouncer/userlist.txt': users,
      // No password is asked for in this cluster.
      'scram-sha-256': 'trust',
    };
    await writeFile(file, await sample('pgbouncer.ini', changes));
    await sandbox.spawn({
      ...{ name: 'pgbouncer', command, args: [file], user: 'server', cwd: home },
      logFile: join(folder, 'pgbouncer.log'),
    });
    return subscribeThrough(port, slot, place);
  };
  return { title: 'subscription, PgBouncer', slot, plugin: 'pgoutput', start };
}

function receivedInALoop(): Recipe {
  const slot = 'recvlogical';
  const start = async (place: Place): Promise<Following> => {
    const { sandbox } = place.cluster;
    const home = await sandbox.makeFolder(slot);
    const script = join(home, 'pg_recvlogical.sh');
    await writeFile(
      script,
      await sample('pg_recvlogical.sh', { [sampleHosts]: hostList(place), '--slot=orders': `--slot=${slot}` }),
    );
    await chmod(script, 0o755);
    const path = `${place.subscriber.binDir}:${process.env['PATH'] ?? ''}`;
    const logFile = join(home, 'log');
    await sandbox.spawn({ name: slot, command: script, args: [], logFile, cwd: home, env: { PATH: path } });
    // The end of pgoutput's Insert message: N, the number of columns, t, the length of the value, and the value as text.
    return fileOf(join(home, 'orders.out'), /N\0.t\0{3}.(\d+)$/gms);
  };
  return { title: 'pg_recvlogical in a loop', slot, plugin: 'pgoutput', start };
}

async function psycopg2(major: number): Promise<Recipe> {
  const folder = await debianPackages('python3-psycopg2', `postgresql-${major}-wal2json`);
  const slot = 'wal2json';
  const start = async (place: Place): Promise<Following> => {
    const { sandbox } = place.cluster;
    const home = await sandbox.makeFolder(slot);
    const script = join(home, 'wal2json.py');
    await writeFile(script, await sample('wal2json.py', { [sampleHosts]: hostList(place), '"orders"': `"${slot}"` }));
    const logFile = join(home, 'log');
    const env = { PYTHONPATH: join(folder, 'usr', 'lib', 'python3', 'dist-packages') };
    // Debian's own: its packages are made for that one.
    await sandbox.spawn({ name: slot, command: '/usr/bin/python3', args: [script], logFile, env });
    return fileOf(logFile, /"name":"id","type":"bigint","value":(\d+)/g);
  };
  const settings = {
    dynamic_library_path: `$libdir:${join(folder, 'usr', 'lib', 'postgresql', String(major), 'lib')}`,
  };
  return { title: 'psycopg2 with wal2json', slot, plugin: 'wal2json', settings, start };
}

/** Every member has the same address here, so it needs the record with ports, which libpq does not ask for. */
function byConsulDns(): Recipe {
  const slot = 'dns';
  const start = ({ cluster, dnsPort }: Place): Promise<Following> => {
    const resolver = new Resolver({ timeout: 1_000, tries: 1 });
    resolver.setServers([`127.0.0.1:${dnsPort}`]);
    const findPrimary = async (): Promise<string | null> => {
      const [found] = await resolver.resolveSrv('primary.test.service.consul');
      if (found === undefined) return null;
      const [host] = await resolver.resolve4(found.name);
      return host === undefined ? null : `postgres://repl@${host}:${found.port}/postgres`;
    };
    const consumer = new Consumer({ slot, publication: 'orders', findPrimary });
    consumer.start();
    cluster.sandbox.atClose(() => consumer.stop());
    return Promise.resolve({
      progress: () => Promise.resolve(consumer.distinct),
      rows: () => Promise.resolve(consumer.rows),
      isReady: () => Promise.resolve(consumer.distinct > 0),
    });
  };
  return { title: 'Consul DNS', slot, plugin: 'pgoutput', start };
}

/** `slotkeeper connect` beside the consumers. */
export async function startConnect(cluster: ClusterUnderTest, port: number): Promise<void> {
  const [member] = cluster.members.values();
  const configFile = member?.agent.configFile ?? '';
  await cluster.sandbox.spawn({
    name: 'slotkeeper-connect',
    command: process.execPath,
    args: [slotkeeperScript(), 'connect', '--config', configFile, '--listen', `127.0.0.1:${port}`],
    logFile: `${configFile}.connect.log`,
  });
}

/** Those whose tools are here or can be fetched; why the others are left out is in `leftOut`. */
export async function findRecipes(major: number): Promise<{
  readonly recipes: readonly Recipe[];
  readonly leftOut: readonly { readonly title: string; readonly why: string }[];
}> {
  const wanted: Readonly<Record<string, () => Recipe | Promise<Recipe>>> = {
    'several hosts': severalHosts,
    'slotkeeper connect': throughConnect,
    HAProxy: throughHaproxy,
    // Fetching it takes a whole Debian 13.
    ...(isCiSelection ? {} : { PgBouncer: throughPgbouncer }),
    pg_recvlogical: receivedInALoop,
    'psycopg2 with wal2json': () => psycopg2(major),
    'Consul DNS': byConsulDns,
    Debezium: () => debezium(),
  };
  const recipes: Recipe[] = [];
  const leftOut: { title: string; why: string }[] = [];
  for (const [title, make] of Object.entries(wanted)) {
    try {
      recipes.push(await make());
    } catch (error) {
      leftOut.push({ title, why: error instanceof Error ? error.message : String(error) });
    }
  }
  return { recipes, leftOut };
}
