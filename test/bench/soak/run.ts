// Three managed members under a light and steady workload, sampled for a long time.

import { appendFile, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { SandboxCluster } from '../../sandbox/cluster.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { slotsOn, untilReady } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { slotNames } from '../../support/many-slots.ts';
import { createDatabases, moveSlots } from '../moving-slots.ts';
import { startOrders, untilProtected } from '../orders-cluster.ts';
import { sampleOf, type SoakSample } from './sample.ts';

export interface Soak {
  readonly postgres: number;
  readonly minutes: number;
  readonly leader: string;
  readonly samples: readonly SoakSample[];
  readonly rows: number;
  readonly requests: number;
  readonly failedRequests: number;
  readonly passingSlots: number;
}

const samplesFile = 'soak-samples.jsonl';
/** A short run samples more often than once a minute. */
const leastSamples = 12;
const databases = ['db0', 'db1', 'db2'];
const paths = ['/health', '/metrics', '/patroni', '/cluster', '/slots'];
const passingSlotEveryMs = 120_000;

/** With these, and a new segment for each sample, `pg_wal` reaches its final size within minutes unless something retains WAL. */
const parameters = {
  max_replication_slots: 40,
  wal_keep_size: '32MB',
  min_wal_size: '32MB',
  max_wal_size: '96MB',
  checkpoint_timeout: '1min',
};

/** Throws if an agent ends, the workload fails, or the consumer misses a row. */
export async function measureSoak(sandbox: Sandbox, major: number, minutes: number): Promise<Soak> {
  const dcs = { synchronous_mode: true, postgresql: { parameters } };
  const { cluster, writer, consumer } = await startOrders(sandbox, { major, rowsPerSecond: 10, dcs });
  const leader = await untilProtected(cluster);
  const primary = cluster.member(leader).server;
  await createDatabases(primary, databases);
  await addSlots(cluster, leader, slotNames(4 * databases.length));

  const stop = new AbortController();
  const pause = (ms: number): Promise<unknown> =>
    delay(Math.max(0, ms), undefined, { signal: stop.signal }).catch(() => undefined);
  const counts = { requests: 0, failedRequests: 0, passingSlots: 0 };
  const poll = async (): Promise<void> => {
    for (let turn = 0; !stop.signal.aborted; turn += 1) {
      for (const { agent } of cluster.members.values()) {
        counts.requests += 1;
        if (!(await answers(agent.restUrl + paths[turn % paths.length]!))) counts.failedRequests += 1;
      }
      await pause(1_000);
    }
  };
  const addAndRemoveSlots = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      const next = pause(passingSlotEveryMs);
      // A new name each time, to show whatever is kept by name.
      const name = `passing_${String(counts.passingSlots).padStart(4, '0')}`;
      await addSlots(cluster, leader, [name]);
      await patchSlots(cluster, leader, { [name]: null });
      await untilDropped(cluster, name);
      counts.passingSlots += 1;
      await next;
    }
  };
  const samples: SoakSample[] = [];
  const sample = async (): Promise<void> => {
    await writeFile(samplesFile, '');
    const [fromMs, count] = [performance.now(), Math.max(leastSamples, minutes)];
    while (samples.length < count) {
      await pause(fromMs + ((samples.length + 1) * minutes * 60_000) / count - performance.now());
      if (stop.signal.aborted) return;
      // A file or a helper may vanish while it is read.
      const one = await eventually(() => sampleOf(cluster), { what: 'a sample', intervalMs: 1_000 });
      samples.push(one);
      await appendFile(samplesFile, `${JSON.stringify({ at: new Date(), ...one })}\n`);
      await primary.query('SELECT pg_switch_wal()');
    }
    stop.abort();
  };

  sandbox.progress(`running for ${minutes} minutes; the samples go to ${samplesFile}`);
  writer.start();
  consumer.start();
  try {
    await Promise.all([sample(), poll(), addAndRemoveSlots(), moveSlots(primary, databases, [], stop.signal)]);
    // Writer and consumer retry in silence, and a run without them would show nothing.
    const written = writer.acknowledged.size;
    await eventually(() => writer.acknowledged.size > written, { what: 'the writer to add a row' });
    await writer.stop();
    await eventually(() => [...writer.acknowledged.keys()].every((row) => consumer.arrivedAtMs(row) !== null), {
      what: 'the consumer to have every acknowledged row',
    });
    return { postgres: major, minutes, leader, samples, rows: consumer.distinct, ...counts };
  } finally {
    stop.abort();
    // A commit may wait for a standby until the sandbox closes.
    void writer.stop();
    await consumer.stop();
  }
}

async function answers(url: string): Promise<boolean> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(10_000) });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}

async function addSlots(cluster: SandboxCluster, leader: string, names: readonly string[]): Promise<void> {
  const slots = names.map((name, index) => {
    return [name, { type: 'logical', database: databases[index % databases.length], plugin: 'pgoutput' }] as const;
  });
  await patchSlots(cluster, leader, Object.fromEntries(slots));
  const standbys = [...cluster.members.keys()].filter((name) => name !== leader);
  await untilReady(cluster, names, standbys, leader, 1_000);
}

async function patchSlots(cluster: SandboxCluster, leader: string, slots: object): Promise<void> {
  const url = `${cluster.member(leader).agent.restUrl}/config`;
  const response = await fetch(url, { method: 'PATCH', body: JSON.stringify({ slots }) });
  const text = await response.text();
  if (!response.ok) throw new Error(`PATCH /config: HTTP ${response.status} ${text}`);
}

async function untilDropped(cluster: SandboxCluster, slot: string): Promise<void> {
  for (const { name, server } of cluster.members.values()) {
    await eventually(async () => !(await slotsOn(server)).has(slot), {
      what: `${name} to drop ${slot}`,
      timeoutMs: passingSlotEveryMs,
      intervalMs: 2_000,
    });
  }
}
