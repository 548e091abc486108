// `demote`, `promote` and `rejoin` as an operator runs them, under a writer and a consumer.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { type SandboxCluster, type SandboxMember, slotkeeperScript } from '../sandbox/cluster.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { signalProcess } from '../sandbox/system.ts';
import { untilReady } from './cluster-state.ts';
import { type ClusterUnderTest, memberSlots, slotkeeper } from './cluster.ts';
import { rowsThrough, type RowsThrough } from './rows-through.ts';

export interface Ended {
  /** Null = it was killed. */
  readonly code: number | null;
  readonly output: string;
}

/** The command is killed `afterMs` after it has printed something that matches `killAt`. */
export function runCommand(
  member: SandboxMember,
  args: readonly string[],
  killAt?: RegExp,
  afterMs = 0,
): Promise<Ended> {
  return watchCommand(member, args, (output, command) => {
    if (killAt?.test(output) === true) setTimeout(() => command.kill('SIGKILL'), afterMs);
  });
}

/** Calls `watch` with all the output so far, whenever there is more. */
export async function watchCommand(
  { agent }: SandboxMember,
  args: readonly string[],
  watch: (output: string, command: ChildProcess) => void,
): Promise<Ended> {
  const command = spawn(process.execPath, [slotkeeperScript(), ...args, '--config', agent.configFile]);
  let output = '';
  const onOutput = (chunk: Buffer): void => {
    output += chunk.toString();
    watch(output, command);
  };
  command.stdout.on('data', onOutput);
  command.stderr.on('data', onOutput);
  const [code] = (await once(command, 'close')) as [number | null];
  return { code, output };
}

export interface Application extends RowsThrough {
  readonly writer: Writer;
  readonly consumer: Consumer;
  stop(): Promise<void>;
}

/** The slots of `startApplication`. Nobody reads `idle`. */
export const applicationSlots = ['cdc', 'idle'];

/** Starts the agents too, and waits until the slots are ready. The consumer remembers no position, so every repeat shows. */
export async function startApplication(cluster: ClusterUnderTest): Promise<Application> {
  const members = [...cluster.members.values()];
  const { server } = cluster.member('alpha');
  await server.query('create table orders (id bigint primary key); create table notes (id integer)');
  await server.query('create publication orders for table orders');
  const slot = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };
  await cluster.configure({
    slots: { ...memberSlots(cluster), cdc: slot, idle: slot },
    failover_slots: { restart: 'allow' },
  });
  await cluster.startAgents();
  const standbys = members.map(({ name }) => name).filter((name) => name !== 'alpha');
  await untilReady(cluster, applicationSlots, standbys, 'alpha');
  // From here on only `rejoin` can make the idle slot ready.
  await cluster.configure({ slots: { ...memberSlots(cluster), cdc: slot, idle: slot } });
  const findPrimary = async (): Promise<string | null> => {
    for (const member of members)
      if (!(await member.server.isInRecovery().catch(() => true))) return member.server.connUrl();
    return null;
  };
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 20, timeoutMs: 5_000 });
  const consumer = new Consumer({ findPrimary, slot: 'cdc', publication: 'orders' });
  writer.start();
  consumer.start();
  const rows = rowsThrough(writer, consumer);
  await rows.untilMore(5);
  await rows.untilAllArrived();
  const stop = async (): Promise<void> => {
    await writer.stop();
    await consumer.stop();
  };
  return { ...rows, writer, consumer, stop };
}

/** Suspends the primary's WAL senders, as if the network had stalled. The standbys' copies stay protected. */
export async function stallReplication(primary: PostgresServer): Promise<void> {
  const senders = await primary.query<{ pid: number }>(
    `select active_pid as pid from pg_replication_slots where slot_type = 'physical' and active`,
  );
  for (const { pid } of senders) signalProcess(pid, 'SIGSTOP');
}

/** The commands of a planned switchover, back to back. */
export async function switchOver(cluster: SandboxCluster, from: string, to: string): Promise<void> {
  await slotkeeper(cluster.member(from), 'demote', '--candidate', to);
  await slotkeeper(cluster.member(to), 'promote');
  const others = [...cluster.members.values()].filter(({ name }) => name !== to);
  for (const member of others) await slotkeeper(member, 'rejoin');
}

/** The contents of the configuration files in the data directory and in its `conf.d`, by name. */
export async function configurationOf({ dataDir }: PostgresServer): Promise<Readonly<Record<string, string>>> {
  const included = (await readdir(join(dataDir, 'conf.d')).catch(() => [])).map((name) => join('conf.d', name));
  const names = [...(await readdir(dataDir)), ...included].filter((name) => /\.(conf|crt|key)$/.test(name));
  const files = names.map(async (name) => [name, await readFile(join(dataDir, name), 'utf8')] as const);
  return Object.fromEntries(await Promise.all(files));
}
