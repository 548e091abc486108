// Many moving slots, and what their copies cost.

import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import { seriesOf } from '../figures/statistics.ts';
import { memoryMiB, perMinute, timesOf } from '../figures/usage.ts';
import { untilHealthy } from './health.ts';
import type { Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { withClient } from './sql.ts';
import type { Trial } from './trial.ts';

const databases = 20;
const movingSlots = "pg_replication_slots WHERE slot_name ~ '^moving_' AND confirmed_flush_lsn IS NOT NULL";

/** Declares slots until there are `total`. They advance every two seconds until the lab closes. */
export async function addMovingSlots({ lab, leader, figures }: Trial, total: number): Promise<void> {
  const slots: Record<string, unknown> = {};
  for (let index = 0; index < total; index += 1) {
    const [slot, database] = [`moving_${index}`, `db${index % databases}`];
    slots[slot] = { type: 'logical', plugin: 'pgoutput', database };
    if (index < databases && !lab.slots.has(slot)) {
      await lab.sql(leader, `CREATE DATABASE ${database}`);
      void keepAdvancing(lab, database);
    }
    lab.slots.add(slot);
  }
  const file = await lab.network.write(leader, 'slots.json', JSON.stringify({ slots }));
  const status = await lab.command(leader, 'edit-config', '--force', '--quiet', '--apply', file);
  if (status !== 0) throw new Error(`edit-config exited with status ${String(status)}`);
  const fromMs = performance.now();
  await untilHealthy(lab);
  figures['s until ready'] = (performance.now() - fromMs) / 1_000;
}

async function keepAdvancing(lab: Lab, database: string): Promise<void> {
  const advance = async (client: pg.Client): Promise<void> => {
    while (!lab.closed.aborted) {
      await client.query(
        `SELECT pg_replication_slot_advance(slot_name, pg_current_wal_flush_lsn()) FROM ${movingSlots} AND database = current_database()`,
      );
      await delay(2_000);
    }
  };
  while (!lab.closed.aborted) {
    const { primary } = lab.writer;
    if (primary !== undefined)
      await withClient({ host: lab.network.path(primary), database }, advance).catch(() => undefined);
    await delay(1_000);
  }
}

async function positionsOn(lab: Lab, member: Member): Promise<ReadonlyMap<string, bigint>> {
  const rows = await lab.sql<{ slot_name: string; at: string }>(
    member,
    `SELECT slot_name, confirmed_flush_lsn - '0/0' AS at FROM ${movingSlots}`,
  );
  return new Map(rows.map((row) => [row.slot_name, BigInt(row.at)]));
}

/** Samples once a second how long ago the primary's slot passed the position of each copy. */
async function measureLag({ lab, leader, first, second, figures }: Trial, seconds: number): Promise<void> {
  const fromMs = performance.now();
  const samples: { readonly atMs: number; readonly positions: ReadonlyMap<string, bigint> }[] = [];
  const lagsMs: number[] = [];
  while (performance.now() - fromMs < seconds * 1_000) {
    samples.push({ positions: await positionsOn(lab, leader), atMs: performance.now() });
    for (const [slot, at] of [...(await positionsOn(lab, first)), ...(await positionsOn(lab, second))]) {
      const passed = samples.find(({ positions }) => (positions.get(slot) ?? 0n) > at);
      lagsMs.push(passed === undefined ? 0 : performance.now() - passed.atMs);
    }
    await delay(1_000);
  }
  const last = samples.at(-1)!.positions;
  if ([...samples[0]!.positions].some(([slot, at]) => last.get(slot) === at))
    lab.fail('a slot did not move on the primary');
  const { median, max } = seriesOf(lagsMs);
  figures['s median lag'] = median / 1_000;
  figures['s longest lag'] = max / 1_000;
}

export async function measureCopies(trial: Trial, seconds: number): Promise<void> {
  const { lab, leader, first, figures } = trial;
  const pids = { leader: (await lab.agents.pid(leader))!, standby: (await lab.agents.pid(first))! };
  const cpu = await perMinute(
    () => ({ leader: timesOf(pids.leader).cpuSeconds, standby: timesOf(pids.standby).cpuSeconds }),
    () => measureLag(trial, seconds),
  );
  for (const role of ['leader', 'standby'] as const) {
    figures[`CPU s/min (${role})`] = cpu[role];
    figures[`MiB (${role})`] = memoryMiB(pids[role], 'Rss');
  }
}

export async function runPgbench(trial: Trial, rate: number, seconds: number): Promise<void> {
  const { lab, leader, figures } = trial;
  const pgbench = (...args: readonly string[]): Promise<string> =>
    lab.network
      .machine('client')
      .run(
        { command: join(lab.binDir, 'pgbench'), args: ['-h', leader, '-U', 'postgres', ...args, 'db0'] },
        (seconds + 120) * 1_000,
      );
  await pgbench('--initialize', '--init-steps=dtGp');
  const [report] = await Promise.all([
    pgbench('--no-vacuum', '--builtin=simple-update', '--client=4', `--rate=${rate}`, `--time=${seconds}`),
    measureCopies(trial, seconds),
  ]);
  figures['transactions/s'] = Number(/tps = ([\d.]+)/.exec(report)?.[1]);
}
