// The cost of the copies under a steady load, while one transaction holds every slot's `restart_lsn` back, and after its commit.

import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { round } from '../../../support/figures/statistics.ts';
import type { Keeper } from '../../scale-pair.ts';
import { positionsOf } from '../../usable-copies.ts';
import type { Comparison } from '../options.ts';
import type { Measured } from '../results.ts';
import { type BusyCluster, complaintOf, startBusyCluster } from './cluster.ts';
import type { Load, Phase, PhaseMeasure } from './rows.ts';
import { standbyUsage } from './usage.ts';

const sampleEveryMs = 1_000;
const megabyte = 1e6;

/** The slots move with every row, and a hundred consumers still cost little. */
const pace = { pauseMs: 200, retryMs: 200 };

interface Sample {
  /** Since the primary's slot passed the position of the copy that is furthest behind. */
  readonly lagSeconds: number;
  /** Null = the standby does not stream. */
  readonly replayLagBytes: number | null;
  readonly complaint: string | null;
}

type PhaseFigures = Readonly<Partial<Record<PhaseMeasure, readonly number[]>>>;

/** `extent`: only the first phase, or all three. */
export async function measurePhases(
  sandbox: Sandbox,
  keeper: Keeper,
  load: Load,
  extent: 'steady' | 'all',
  comparison: Comparison,
): Promise<Measured> {
  const cluster = await startBusyCluster(sandbox, { keeper, load, pace }, comparison);
  const { primary, standby } = cluster.pair;
  const seconds = comparison.busySeconds;
  const play = async (sampler: Sampler): Promise<Measured> => {
    const figures: Measured['figures'] = {};
    const measure = async (phase: Phase): Promise<void> => {
      for (const [name, samples] of Object.entries(await sampler.measure(seconds)))
        figures[`${phase}${name as PhaseMeasure}`] = samples;
    };
    await sampler.sampleFor(seconds / 2);
    await measure('steady');
    if (extent === 'all') {
      await primary.withClient(async (client) => {
        await client.query('BEGIN; INSERT INTO numbers VALUES (0)');
        await sampler.sampleFor(seconds / 2);
        await measure('open');
        await client.query('COMMIT');
      });
      await measure('after');
    }
    return { figures, findings: [...sampler.complaints] };
  };
  return primary.withClient((onPrimary) =>
    standby.withClient((onStandby) => play(new Sampler(cluster, onPrimary, onStandby))),
  );
}

class Sampler {
  /** The distinct reasons for which the health was not OK in a measured phase. */
  readonly complaints = new Set<string>();
  readonly #cluster: BusyCluster;
  readonly #onPrimary: pg.Client;
  readonly #onStandby: pg.Client;
  readonly #history: { readonly atMs: number; readonly positions: ReadonlyMap<string, bigint> }[] = [];

  constructor(cluster: BusyCluster, onPrimary: pg.Client, onStandby: pg.Client) {
    this.#cluster = cluster;
    this.#onPrimary = onPrimary;
    this.#onStandby = onStandby;
  }

  async measure(seconds: number): Promise<PhaseFigures> {
    const { keeper, pair } = this.#cluster;
    const ownBackend = await numberFrom(this.#onStandby, 'pg_backend_pid()');
    const walEnd = (): Promise<number> => numberFrom(this.#onPrimary, "pg_current_wal_lsn() - '0/0'");
    const before = await standbyUsage(pair, ownBackend);
    const walBefore = await walEnd();
    const fromMs = performance.now();
    const samples = await this.sampleFor(seconds);
    const after = await standbyUsage(pair, ownBackend);
    const walBytes = (await walEnd()) - walBefore;
    const tookSeconds = (performance.now() - fromMs) / 1_000;

    const serverCpu = ((after.serverCpuSeconds - before.serverCpuSeconds) * 60) / tookSeconds;
    const agentCpu = ((after.agentCpuSeconds - before.agentCpuSeconds) * 60) / tookSeconds;
    const complaints = samples.flatMap(({ complaint }) => complaint ?? []);
    for (const complaint of complaints) this.complaints.add(complaint);
    return {
      Cpu: [round(serverCpu + agentCpu, 2)],
      ServerCpu: [round(serverCpu, 2)],
      ...(keeper.kind === 'native' ? {} : { AgentCpu: [round(agentCpu, 2)] }),
      Read: [round((after.readBytes - before.readBytes) / walBytes, 2)],
      Lag: samples.map(({ lagSeconds }) => round(lagSeconds)),
      ...(keeper.kind === 'slotkeeper' ? { NotGreen: [Math.ceil((100 * complaints.length) / samples.length)] } : {}),
      ReplayLag: samples.flatMap(({ replayLagBytes: bytes }) => (bytes === null ? [] : round(bytes / megabyte, 2))),
      WalRate: [round(walBytes / megabyte / tookSeconds)],
    };
  }

  async sampleFor(seconds: number): Promise<readonly Sample[]> {
    const untilMs = performance.now() + seconds * 1_000;
    const samples: Sample[] = [];
    while (performance.now() < untilMs) {
      const pause = delay(Math.min(sampleEveryMs, untilMs - performance.now()));
      samples.push({
        lagSeconds: await this.#copyLagSeconds(),
        replayLagBytes: await this.#replayLagBytes(),
        complaint: await complaintOf(this.#cluster),
      });
      await pause;
    }
    return samples;
  }

  async #copyLagSeconds(): Promise<number> {
    const { slots } = this.#cluster;
    const positions = await positionsOf(this.#onPrimary, slots);
    const atMs = performance.now();
    this.#history.push({ atMs, positions });
    const copies = await positionsOf(this.#onStandby, slots);
    const lost = slots.find((slot) => !copies.has(slot));
    if (lost !== undefined) throw new Error(`the standby has lost its copy of ${lost}`);
    const passed = this.#history.find((then) =>
      [...copies].some(([slot, position]) => (then.positions.get(slot) ?? 0n) > position),
    );
    return (atMs - (passed?.atMs ?? atMs)) / 1_000;
  }

  async #replayLagBytes(): Promise<number | null> {
    const { rows } = await this.#onPrimary.query<{ bytes: number | null }>(
      `SELECT greatest(0, pg_current_wal_lsn() - replay_lsn)::float8 AS bytes FROM pg_stat_replication
       WHERE application_name = $1 AND replay_lsn IS NOT NULL`,
      [this.#cluster.pair.standby.name],
    );
    return rows[0]?.bytes ?? null;
  }
}

async function numberFrom(client: pg.Client, expression: string): Promise<number> {
  const { rows } = await client.query<{ value: number }>(`SELECT (${expression})::float8 AS value`);
  return rows[0]!.value;
}
