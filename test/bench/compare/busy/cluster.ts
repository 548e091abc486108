// A pair with `fsync` on, a connected consumer for each slot, and a busy writer.

import { headlineOf } from '../../../../src/agent/plan/assessment-words.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { Consumer } from '../../../demo/consumer.ts';
import type { PostgresServer } from '../../../sandbox/postgres-server.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { bulkTable, BusyWriter } from '../../../support/busy-writer.ts';
import { eventually } from '../../../support/eventually.ts';
import { type Pace, Writer } from '../../../support/network/writer.ts';
import { createSlots, type Keeper, type Pair, startPair } from '../../scale-pair.ts';
import { untilCopied } from '../../usable-copies.ts';
import type { Comparison } from '../options.ts';
import type { Load } from './rows.ts';

export interface BusyCluster {
  readonly keeper: Keeper;
  readonly pair: Pair;
  readonly slots: readonly string[];
  /** Of the small table that the consumers read. It writes to whichever server accepts that. */
  readonly writer: Writer;
  readonly consumers: readonly Consumer[];
}

export interface BusySetup {
  readonly keeper: Keeper;
  readonly load: Load;
  readonly pace: Pace;
}

const settings = { fsync: true, max_wal_size: '4GB', shared_buffers: '128MB', autovacuum: false };
const schema = `CREATE TABLE numbers (id int PRIMARY KEY); CREATE PUBLICATION numbers FOR TABLE numbers; ${bulkTable}`;
const bulkWriters = 2;

/** Resolves when every slot has a copy, and the load has just begun. Everything ends with the sandbox. */
export async function startBusyCluster(
  sandbox: Sandbox,
  { keeper, load, pace }: BusySetup,
  { major, longTimeoutSeconds }: Comparison,
): Promise<BusyCluster> {
  const timeoutMs = longTimeoutSeconds * 1_000;
  const pair = await startPair(sandbox, {
    major,
    keeper,
    maxReplicationSlots: load.slots + 20,
    maxWalSenders: load.slots + 20,
    settings,
    synchronous: false,
    dcs: {},
    prepare: async (server) => {
      await server.query(schema);
    },
  });
  const slots = Array.from({ length: load.slots }, (_, index) => `busy_${index}`);
  const placed = slots.map((slot) => [slot, 'postgres'] as const);
  await createSlots(pair, placed);
  await pair.protect(placed);

  const stop = new AbortController();
  const writer = new Writer(pace);
  const primaryUrl = (): string | null => {
    const servers: Readonly<Record<string, PostgresServer>> = { n1: pair.primary, n2: pair.standby };
    return servers[writer.primary ?? '']?.connUrl() ?? null;
  };
  const findPrimary = (): Promise<string | null> => Promise.resolve(primaryUrl());
  const consumers = slots.map((slot) => new Consumer({ slot, publication: 'numbers', findPrimary }));
  sandbox.atClose(async () => {
    stop.abort();
    await Promise.all(consumers.map((consumer) => consumer.stop()));
  });
  void writer.keepWriting('n1', pair.primary.connUrl(), stop.signal);
  void writer.keepWriting('n2', pair.standby.connUrl(), stop.signal);
  for (const consumer of consumers) consumer.start();

  const cluster = { keeper, pair, slots, writer, consumers };
  await untilProtected(cluster, timeoutMs);
  const connection = (): { connectionString: string } | null => {
    const connectionString = primaryUrl();
    return connectionString === null ? null : { connectionString };
  };
  for (let count = 0; count < bulkWriters; count += 1)
    void new BusyWriter(load.walRate / bulkWriters).keepWriting(connection, stop.signal);
  sandbox.progress('the load begins');
  return cluster;
}

async function untilProtected(cluster: BusyCluster, timeoutMs: number): Promise<void> {
  const { pair, slots, consumers } = cluster;
  const isProtected = async (): Promise<boolean> => {
    // This only shortens the setup, which is not measured here.
    await pair.primary.query('SELECT pg_log_standby_snapshot()');
    if (!(await untilCopied(pair, slots, 500, 250))) throw new Error('the standby lacks a copy');
    const streams = await pair.standby.query("SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'");
    if (streams.length === 0) throw new Error('the standby does not stream');
    const complaint = await complaintOf(cluster);
    if (complaint !== null) throw new Error(complaint);
    return consumers.every(({ streaming }) => streaming !== null);
  };
  await eventually(isProtected, { what: 'protected slots', timeoutMs, intervalMs: 250 });
}

/** Why slotkeeper's health is not OK, as the standby's agent sees it; null = it is, or the contender has no such report. */
export async function complaintOf({ keeper, pair }: BusyCluster): Promise<string | null> {
  if (keeper.kind !== 'slotkeeper' || pair.managed === null) return null;
  const url = `${pair.managed.members[1].agent.restUrl}/failover-outlook`;
  try {
    const answer = await fetch(url, { signal: AbortSignal.timeout(5_000) });
    const { health } = (await answer.json()) as { readonly health: string };
    if (health === 'ok') return null;
    // That answer does not name the cause.
    return `the health is ${health}: ${headlineOf(assess(await pair.managed.cluster.read())).join(' ')}`;
  } catch {
    return 'the agent does not answer';
  }
}
