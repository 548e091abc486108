// A primary and a standby with the slot `orders`. One pair for each major is prepared and stopped; every state starts from a copy.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { writeOwned } from '../../sandbox/base-backup.ts';
import type { PostgresBinaries } from '../../sandbox/binaries.ts';
import type { ConsulAgent } from '../../sandbox/consul-server.ts';
import { emptyServer, type PostgresServer } from '../../sandbox/postgres-server.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { startAgent, type Member } from './member.ts';
import type { Side } from './state.ts';
import { database, Traffic } from './traffic.ts';
import { untilGreen } from './verdict.ts';

export interface Pair extends Readonly<Record<Side, PostgresServer>> {
  readonly sandbox: Sandbox;
}

export type Members = Readonly<Record<Side, Member>>;

export const sides = ['primary', 'standby'] as const;

/** The lines of pg_hba.conf, by whom they admit. `postgres` is the sweep's own role, which no state touches. */
export const hbaLines = {
  sweep: 'host all,replication postgres 127.0.0.1/32 trust',
  agent: 'host all,replication keeper 127.0.0.1/32 trust',
  standby: 'host replication replicator 127.0.0.1/32 trust',
  consumer: `host ${database} cdc 127.0.0.1/32 scram-sha-256`,
};

const schema = `
  create role keeper login superuser replication;
  create role replicator login replication;
  create role readers;
  create role cdc login replication password 'cdc' in role readers;
  create table orders (id integer primary key);
  create table notes as select generate_series(1, 1000) as id;
  create publication orders for table orders`;

const clusterConfig = {
  slots: {
    orders: { type: 'logical', database, plugin: 'pgoutput', publications: ['orders'] },
    alpha: { type: 'physical' },
    beta: { type: 'physical' },
  },
};

/** Ports and folders, without data. */
export async function emptyPair(sandbox: Sandbox, postgres: PostgresBinaries): Promise<Pair> {
  // Without fsync the health is not OK. The sandbox's wal_keep_size would override a low max_slot_wal_keep_size.
  const options = { postgres, fsync: true, settings: { wal_keep_size: 0 } };
  return {
    sandbox,
    primary: await emptyServer(sandbox, { name: 'alpha', ...options }),
    standby: await emptyServer(sandbox, { name: 'beta', ...options }),
  };
}

/** Creates the servers, waits until the health is OK and the slot is ready, and stops everything. */
export async function prepare(pair: Pair, consul: ConsulAgent): Promise<void> {
  const { primary, standby } = pair;
  await primary.initialize();
  await writeHba(primary, Object.values(hbaLines));
  await primary.start();
  await primary.query(`create database ${database}`);
  // Every copy and every drill would copy their catalogs.
  await primary.query('update pg_database set datistemplate = false');
  for (const template of ['template0', 'template1']) await primary.query(`drop database ${template}`);
  await primary.query(schema, [], database);
  await primary.query('vacuum', [], database);
  await standby.cloneFrom(primary);
  await startStandby(pair);
  const members = await startAgents(pair, consul);
  // A copy may deliver these rows again, so their numbers must not pass for those of its own.
  const traffic = new Traffic(pair, -1_000_000);
  traffic.startWriter();
  traffic.connect(primary);
  await untilGreen(members);
  await traffic.stopWriter();
  await traffic.disconnect();
  // The consumer of each copy is new, so it is not owed these rows.
  await primary.query('delete from orders', [], database);
  await standby.untilReplayed(primary);
  for (const side of sides) await members[side].agent.stop();
  for (const side of sides) await pair[side].stop();
}

export async function startCopy(pair: Pair, prepared: Pair): Promise<void> {
  for (const side of sides) {
    await run('cp', ['-a', `${prepared[side].dataDir}/.`, pair[side].dataDir]);
    await pair[side].writeConfig();
  }
  await pair.primary.start();
  await startStandby(pair);
}

async function startStandby({ primary, standby }: Pair): Promise<void> {
  await standby.becomeStandbyOf(primary);
  await standby.start();
  await standby.alterSystem({
    primary_conninfo: primary.conninfo(standby.name).replace('user=postgres', 'user=replicator'),
  });
}

/** Each pair has a scope of its own in the shared Consul. */
export async function startAgents({ sandbox, primary, standby }: Pair, consul: ConsulAgent): Promise<Members> {
  const scope = `sweep-${randomUUID().slice(0, 8)}`;
  await consul.request('PUT', `/v1/kv/service/${scope}/config`, JSON.stringify(clusterConfig));
  return {
    primary: await startAgent(sandbox, primary, consul.address, scope),
    standby: await startAgent(sandbox, standby, consul.address, scope),
  };
}

export function writeHba(server: PostgresServer, lines: readonly string[]): Promise<void> {
  return writeOwned(join(server.configDir, 'pg_hba.conf'), `${lines.join('\n')}\n`);
}
