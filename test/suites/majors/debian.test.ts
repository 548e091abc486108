import { existsSync } from 'node:fs';
import process from 'node:process';
import { afterAll, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { run } from '../../sandbox/run.ts';
import { asServerUser } from '../../sandbox/server-user.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { nameNewServer, newDataOf, targetPrograms } from '../../support/major-upgrade.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { rowsThrough } from '../../support/rows-through.ts';

const binDir = await targetPrograms();

/** Configuration outside of the data directory, TLS with a key that only a group can read, and nobody works as root. */
const cluster = useCluster({
  verdict: { lostRows: 0, withoutWritesMs: 300_000 },
  members: oneStandby,
  major: 15,
  layout: 'debian',
  agentConfig: { ha: 'manage' },
  agentUser: 'server',
});
const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, remembers: true });
const rows = rowsThrough(writer, consumer);
afterAll(async () => {
  await Promise.all([writer.stop(), consumer.stop()]);
});

/** As people type it after `sudo -u postgres`. */
function slotkeeper(name: string, ...words: readonly string[]): Promise<string> {
  const { agent, server } = cluster().member(name);
  const script = slotkeeperScript();
  const line = asServerUser(process.execPath, [script, ...words, '--config', agent.configFile], [script]);
  return run(line.command, line.args, { cwd: server.home, env: { HOME: server.home } });
}

test('a cluster of Debian’s packages is upgraded by the user of PostgreSQL', async () => {
  await cluster().configure({ loop_wait: 2 });
  await cluster().startAgents();
  const leader = await untilWhole(cluster());
  const member = cluster().member(leader);
  await member.server.query('create table orders (id bigint primary key)');
  await member.server.query('create publication orders for table orders');
  await member.server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
  writer.start();
  consumer.start();
  await rows.untilMore(100);
  await rows.untilAllArrived();

  const upgrade = ['upgrade', '--to=18', `--bin-dir=${binDir}`, `--data-dir=${newDataOf(member)}`];
  expect(await slotkeeper(leader, ...upgrade, '--dry-run')).toContain('Success');
  await slotkeeper(leader, 'pause', '--wait');
  await member.agent.stop();
  expect(await slotkeeper(leader, ...upgrade, '--force')).toContain('Success');
  // What archive_command may need from the old server's start it has at each later one, too.
  expect(existsSync(`${newDataOf(member)}.slotkeeper-surroundings`)).toBe(true);
  await nameNewServer(member, binDir);
  await member.agent.start();
  await slotkeeper(leader, 'resume');
  const [other = ''] = [...cluster().members.keys()].filter((name) => name !== leader);
  await cluster().member(other).agent.stop();
  await nameNewServer(cluster().member(other), binDir);
  await cluster().member(other).agent.start();
  expect(await untilWhole(cluster())).toBe(leader);
  await rows.untilMore(100);
  await rows.untilAllArrived();
});
