// Many moving slots, and what their copies cost.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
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

async function usageOf(lab: Lab, member: Member): Promise<{ readonly cpuSeconds: number; readonly rssMiB: number }> {
  const folder = `/proc/${String(await lab.agents.pid(member))}`;
  const stat = await readFile(`${folder}/stat`, 'utf8');
  const [userTicks, systemTicks] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11)
    .map(Number);
  const rssKiB = Number(/VmRSS:\s*(\d+)/.exec(await readFile(`${folder}/status`, 'utf8'))?.[1]);
  return { cpuSeconds: (userTicks! + systemTicks!) / 100, rssMiB: rssKiB / 1_024 };
}

/** Samples once a second how long ago the primary's slot passed the position of each copy. */
export async function measureCopies({ lab, leader, first, second, figures }: Trial, seconds: number): Promise<void> {
  const before = { leader: await usageOf(lab, leader), standby: await usageOf(lab, first) };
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
  lagsMs.sort((a, b) => a - b);
  figures['s median lag'] = lagsMs[lagsMs.length >> 1]! / 1_000;
  figures['s longest lag'] = lagsMs.at(-1)! / 1_000;
  for (const [role, member] of [
    ['leader', leader],
    ['standby', first],
  ] as const) {
    const { cpuSeconds, rssMiB } = await usageOf(lab, member);
    figures[`CPU s/min (${role})`] = ((cpuSeconds - before[role].cpuSeconds) * 60_000) / (performance.now() - fromMs);
    figures[`MiB (${role})`] = rssMiB;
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
