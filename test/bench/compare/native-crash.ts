import { setTimeout as delay } from 'node:timers/promises';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { consumerBehind } from '../../support/network/consumers.ts';
import type { Member } from '../../support/network/hosts.ts';
import { Writer } from '../../support/network/writer.ts';
import { isSynced } from '../native.ts';
import { startPair, untilSynchronous } from '../scale-pair.ts';
import type { Measured } from './results.ts';
import { pace, rowFigures } from './workload.ts';

/** Kills a primary whose slot PostgreSQL synchronizes, and promotes the standby at once, under the lab's writer and consumer. */
export async function measureNativeCrash(sandbox: Sandbox, major: number, timeoutMs: number): Promise<Measured> {
  const pair = await startPair(sandbox, {
    ...{ major, keeper: { kind: 'native' }, maxReplicationSlots: 20, synchronous: true, dcs: {} },
    prepare: async (server) => {
      await server.query('CREATE TABLE numbers (id int PRIMARY KEY); CREATE PUBLICATION numbers FOR TABLE numbers');
    },
  });
  const { primary, standby } = pair;
  await untilSynchronous(pair, timeoutMs);
  await pair.addSlot('direct', 'postgres');
  const serverOf = (member: Member): PostgresServer => (member === 'n1' ? primary : standby);
  const writer = new Writer(pace);
  const consumer = consumerBehind(writer, (member) => serverOf(member).connUrl());
  const stop = new AbortController();
  for (const member of ['n1', 'n2'] as const) void writer.keepWriting(member, serverOf(member).connUrl(), stop.signal);
  consumer.start();
  try {
    const isReady = async (): Promise<boolean> => {
      // This only shortens the setup, which is not measured here.
      await primary.query('SELECT pg_log_standby_snapshot()');
      return isSynced(standby, 'direct');
    };
    await eventually(isReady, { what: 'a synchronized slot', timeoutMs, intervalMs: 500 });
    // As in the lab: two healthy seconds, then any point of the worker's cycle.
    await delay(2_000 + 2_000 * Math.random());
    const repeatedBefore = consumer.duplicated;
    await primary.kill();
    await standby.promote();
    const next = await eventually(() => writer.writes.find(({ server }) => server === 'n2'), {
      what: 'a write on the promoted standby',
      timeoutMs,
    });
    await eventually(() => [...consumer.rows].some((id) => id >= next.id), { what: 'the consumer', timeoutMs });
    const kept = new Set((await standby.query<{ id: number }>('TABLE numbers')).map(({ id }) => id));
    const acknowledged = writer.writes.filter(({ id }) => id <= next.id);
    const consumers = [{ slot: 'direct', firstRow: 0, received: consumer.rows }];
    return { figures: rowFigures({ acknowledged, kept, consumers }, consumer.duplicated - repeatedBefore) };
  } finally {
    stop.abort();
    await consumer.stop();
  }
}
