import process from 'node:process';
import { leaderName } from '../../src/domain/cluster.ts';
import { type SandboxCluster, slotkeeperScript, startCluster } from '../sandbox/cluster.ts';
import { findConsul } from '../sandbox/locate.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { run } from '../sandbox/run.ts';
import type { DemoOptions } from './demo.ts';
import type { Screen } from './screen.ts';
import {
  countRestarted,
  isReady,
  keep,
  publication,
  scope,
  settled,
  slot,
  startFlow,
  startTable,
  startTimes,
  table,
  until,
  untilWritten,
} from './steps.ts';
import { summaryLines, type Summary } from './summary.ts';

/** The slot that slotkeeper is told to leave alone. Its consumer is offline. */
const unprotected = 'audit';

/** `ha: observe`: three servers in a row, of which slotkeeper keeps the slots while an operator promotes. */
export async function playObserved(sandbox: Sandbox, options: DemoOptions, screen: Screen): Promise<Summary> {
  const cluster = await startObserved(sandbox, options, screen);
  const [first, second] = [cluster.member('node1'), cluster.member('node2')];
  const standbys = [second.server, cluster.member('node3').server];
  const live = startTable(cluster, screen);
  try {
    screen.say(`creating the slot ${unprotected}, which slotkeeper is told to ignore`);
    await first.server.query(`SELECT pg_create_logical_replication_slot('${unprotected}', 'pgoutput')`);
    const started = await startTimes(standbys);
    const declare = (): Promise<void> => declareSlot(cluster, screen);
    const flow = { standbys: ['node2', 'node3'], rowsPerSecond: options.rowsPerSecond, declare };
    const { consumer, writer, slotReadyMs } = await startFlow(cluster, flow, screen);
    await until(`the checks of ${scope}-slots pass`, () => areChecksPassing(cluster));
    screen.say(`Consul's check of the service ${scope}-slots is passing on all three members`);

    screen.say('killing the primary, node1, with SIGKILL');
    const killedAtMs = performance.now();
    await first.server.kill();
    const undelivered = writer.acknowledged.size;
    screen.say('$ slotkeeper promote    # on node2');
    const promote = ['promote', '--config', second.agent.configFile];
    for (const line of (await run(process.execPath, [slotkeeperScript(), ...promote])).trim().split('\n'))
      screen.say(`  ${line}`);
    await until('the consumer streams from node2', () =>
      Promise.resolve(consumer.streaming?.url.includes(`:${second.server.port}`) === true),
    );
    const consumerMs = (consumer.streaming?.atMs ?? performance.now()) - killedAtMs;
    screen.say(`the consumer resumes from the slot ${slot} on node2`);
    const left = await second.server.query('SELECT FROM pg_replication_slots WHERE slot_name = $1', [unprotected]);
    await until('200 more rows are written', () => Promise.resolve(writer.acknowledged.size >= undelivered + 200));
    await until('the slot is ready on node3 again', async () => isReady(await cluster.read(), ['node3']));
    const standbysRestarted = await countRestarted(standbys, started);
    await writer.stop();
    const lostRows = await settled(writer, consumer);
    const summary: Summary = {
      ok: lostRows.length === 0,
      ha: 'observe',
      lost: lostRows.length,
      duplicated: consumer.duplicated,
      rows: writer.acknowledged.size,
      received: consumer.distinct,
      slotReadyMs: Math.round(slotReadyMs),
      failoverMs: Math.round((await untilWritten(writer, killedAtMs)) - killedAtMs),
      consumerMs: Math.round(consumerMs),
      switchoverMs: null,
      postgres: second.server.major,
      standbysRestarted,
      lostRows: lostRows.slice(0, 100),
      unprotected: { slot: unprotected, survived: left.length > 0, undelivered },
    };
    if (options.keep) {
      for (const line of summaryLines(summary)) screen.say(line);
      await keep(cluster, 'node2', screen);
    }
    await consumer.stop();
    return summary;
  } finally {
    await live.stop();
  }
}

async function startObserved(sandbox: Sandbox, { major }: DemoOptions, screen: Screen): Promise<SandboxCluster> {
  const cluster = await startCluster(sandbox, {
    scope,
    ...(major === undefined ? {} : { major }),
    members: [
      { name: 'node1', upstream: null },
      { name: 'node2', upstream: 'node1' },
      { name: 'node3', upstream: 'node2' },
    ],
  });
  const { server } = cluster.member('node1');
  await server.query(
    `CREATE TABLE ${table} (id bigint PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp())`,
  );
  await server.query(`CREATE PUBLICATION ${publication} FOR TABLE ${table}`);
  // What the old primary acknowledged must be on the new one: that is replication's part, not the slots'.
  await server.alterSystem({ synchronous_standby_names: 'node2' });
  await cluster.configure({
    slots: Object.fromEntries([...cluster.members.keys()].map((name) => [name, { type: 'physical' }])),
    ignore_slots: [{ name: unprotected }],
  });
  screen.say('starting an agent beside each server');
  await Promise.all([...cluster.members.values()].map(({ agent }) => agent.start()));
  await until('there is a leader and all servers are running', async () => {
    const keys = await cluster.read();
    const isRunning = (name: string): boolean => keys.members.get(name)?.value?.state === 'running';
    return leaderName(keys) === 'node1' && [...cluster.members.keys()].every(isRunning);
  });
  return cluster;
}

async function declareSlot({ keys, consul }: SandboxCluster, screen: Screen): Promise<void> {
  const [key, value] = [`${keys.config}/slots/${slot}`, JSON.stringify({ database: 'postgres', plugin: 'pgoutput' })];
  screen.say(`$ consul kv put ${key} '${value}'`);
  await run((await findConsul()).file, ['kv', 'put', `-http-addr=${consul.url}`, key, value]);
}

async function areChecksPassing({ consul, members }: SandboxCluster): Promise<boolean> {
  const passing = JSON.parse(await consul.request('GET', `/v1/health/service/${scope}-slots?passing`)) as unknown[];
  return passing.length === members.size;
}
