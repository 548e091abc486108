// Plays one scenario on a healthy lab, repairs everything, and passes the evidence to the common verdict.

import { loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import type { Gap, Undone } from '../../../src/domain/slot.ts';
import { eventually } from '../eventually.ts';
import type { Evidence, Failover, TableEvidence } from '../verdict/evidence.ts';
import { describeVerdict, failuresOf, judge, type Verdict } from '../verdict/verdict.ts';
import { longestWithoutWritesMs } from '../verdict/write-checks.ts';
import { slotHistoryOf, untilConsumed, untilHealthy, type Roles } from './health.ts';
import { isMember, type Host } from './hosts.ts';
import type { Lab } from './lab.ts';
import { runsOf, type Write } from './writer.ts';

/** The roles are those at the start of the scenario. */
export interface Trial extends Roles {
  readonly lab: Lab;
  readonly consulLeader: Host;
  readonly failovers: Failover[];
  /** The scenario's own measurements. */
  readonly figures: Record<string, number>;
  /** Added to the budget: the time for which the scenario's own pause kept the cluster from recovering. */
  pausedSeconds: number;
  /** Consul's silence on the leader's host, if it exceeded what a primary tolerates before any stop. It permits one stop, and is added to the budget. */
  outageSeconds: number;
}

export interface Scenario {
  /** With colocated Consul servers: whether Consul's leader is on the primary's host. Either, by default. */
  readonly leaders?: 'together' | 'separate';
  /** The longest permitted time without writes on an idle machine. */
  readonly budgetSeconds: number;
  /** Replaces it in synchronous mode, where commits wait for a silent standby. */
  readonly synchronousBudgetSeconds?: number;
  /** A restart or demotion of the primary is a failure. */
  readonly keepsPrimary?: true;
  /** When acknowledged rows may be lost; never by default. */
  readonly losesRows?: 'if_asynchronous' | 'always' | undefined;
  /** The slots that may get a recorded gap; none by default. */
  readonly gapsIn?: readonly string[];
  /** For how long the cluster must be healthy afterwards; 2 by default. */
  readonly watchSeconds?: number;
  readonly play: (trial: Trial) => Promise<void>;
}

export interface Outcome {
  readonly failures: readonly string[];
  readonly verdict: Verdict;
  /** The servers that accepted writes, in order; a restarted one appears again. */
  readonly primaries: readonly string[];
  readonly gaps: readonly Gap[];
  /** Null if the rows could not be read. */
  readonly table: TableEvidence | null;
  readonly figures: Readonly<Record<string, number>>;
  readonly summary: string;
  /** Where the logs were kept; null without failures. */
  readonly logs: string | null;
}

/** `slackSeconds` is added to the budget and to the predicted takeover time, for a busy machine. */
export async function runTrial(lab: Lab, name: string, scenario: Scenario, slackSeconds = 5): Promise<Outcome> {
  const trial = await arrange(lab, scenario);
  const earlier = await slotHistoryOf(lab);
  const [onFirst, onSecond] = await Promise.all([lab.rowsOn(trial.first), lab.rowsOn(trial.second)]);
  const fromMs = performance.now();
  const record = (error: unknown): void => lab.fail(error instanceof Error ? error.message : String(error));
  lab.note(`=== ${name}: leader ${trial.leader}, first standby ${trial.first}, Consul's leader ${trial.consulLeader}`);
  await scenario.play(trial).catch(record);
  await recover(lab, scenario).catch(record);

  const toMs = performance.now();
  // A failover can also lose the rows from just before the fault.
  const writes = lab.writer.writes.filter(({ answeredAtMs }) => answeredAtMs > fromMs - 2_000);
  const period = { fromMs, toMs, acceptedAtMs: writes.map(({ answeredAtMs }) => answeredAtMs) };
  const runs = runsOf(writes);
  const tables: TableEvidence[] = [];
  await untilConsumed(lab).catch(record);
  await tableEvidence(lab, writes).then((table) => tables.push(table), record);

  await lab.checkNeighbors();
  // In any mode, only a change of the primary can lose rows, and only those that were not replicated.
  const lost = tables.flatMap(({ kept }) => [...onFirst].filter((id) => onSecond.has(id) && !kept.has(id)));
  if (lost.length > 0) lab.fail(`${lost.length} rows are lost that both standbys had before the scenario`);
  const mayLose =
    runs.some(({ server }) => server !== trial.leader) &&
    (scenario.losesRows === 'always' || (scenario.losesRows === 'if_asynchronous' && !trial.isSynchronous));
  const { budgetSeconds, synchronousBudgetSeconds = budgetSeconds } = scenario;
  const budget =
    (trial.isSynchronous ? synchronousBudgetSeconds : budgetSeconds) + trial.pausedSeconds + trial.outageSeconds;
  const allowance = {
    withoutWritesMs: (budget + slackSeconds) * 1_000,
    takeoverSlackMs: slackSeconds * 1_000,
    lostRows: mayLose ? Infinity : 0,
    gapsIn: scenario.gapsIn ?? [],
  };
  let evidence: Evidence = { runs, tables, writes: [period] };
  const readHistory = async (): Promise<boolean> => {
    evidence = { ...evidence, ...historyEvidence(trial, earlier, await slotHistoryOf(lab)) };
    const { missesRecorded, undoneRecorded, noFalseGap } = judge(evidence, allowance);
    return [missesRecorded, undoneRecorded, noFalseGap].every(({ result }) => result !== 'failed');
  };
  // The leader completes its record after the former primary has returned. Patroni keeps none.
  if (lab.options.agent === 'slotkeeper') {
    const deadlineMs = performance.now() + 20_000;
    while (!(await readHistory()) && performance.now() < deadlineMs) await delay(1_000);
  }
  const verdict = judge(evidence, allowance);
  const primaries = runs.map(({ server }) => server);
  const permittedStops = trial.outageSeconds === 0 ? 0 : 1;
  if (scenario.keepsPrimary && runs.length - 1 > permittedStops) lab.fail('the primary was stopped');
  const failures = [...lab.failures.splice(0), ...failuresOf(verdict, ['oneWritable', 'rowsKept', 'writeBudget'])];
  const figures = {
    's without writes': longestWithoutWritesMs(period) / 1_000,
    ...trial.figures,
    'load average': loadavg()[0]!,
  };
  const measured = Object.entries(figures).map(([unit, value]) => `${value.toFixed(1)} ${unit}`);
  const summary = `${name}: ${[primaries.join(' > '), verdict.rowsKept.detail.split(':')[0], ...measured].join(', ')}`;
  lab.note(`${summary}\n${describeVerdict(verdict)}`);
  const logs = failures.length === 0 ? null : await keepState(lab, name);
  return { failures, verdict, primaries, gaps: evidence.gaps ?? [], table: tables[0] ?? null, figures, summary, logs };
}

/** Consul's leadership cannot be moved in every supported version, so the primary moves instead. */
async function arrange(lab: Lab, { leaders }: Scenario): Promise<Trial> {
  for (let attempt = 0; attempt < 4; attempt += 1) {
    const consulLeader = await lab.consul.leader();
    const roles = await untilHealthy(lab, 2_000);
    await untilConsumed(lab);
    if (
      leaders === undefined ||
      !isMember(consulLeader) ||
      (leaders === 'together') === (roles.leader === consulLeader)
    ) {
      return { lab, ...roles, consulLeader, failovers: [], figures: {}, pausedSeconds: 0, outageSeconds: 0 };
    }
    // A switchover would refuse an asynchronous candidate in synchronous mode.
    await lab.command(
      roles.leader,
      'failover',
      '--force',
      '--candidate',
      leaders === 'together' ? consulLeader : roles.first,
    );
  }
  throw new Error(`the leaders of PostgreSQL and Consul are not ${String(leaders)} after four handovers`);
}

async function recover(lab: Lab, { watchSeconds = 2 }: Scenario): Promise<void> {
  await lab.repair();
  for (const consumer of lab.consumers.values()) await consumer.start();
  await lab.consul.leader();
  await untilHealthy(lab, watchSeconds * 1_000);
}

async function tableEvidence(lab: Lab, acknowledged: readonly Write[]): Promise<TableEvidence> {
  const kept = await eventually(() => lab.writer.primary && lab.rowsOn(lab.writer.primary), {
    what: "the primary's rows",
    timeoutMs: 60_000,
    intervalMs: 500,
  });
  const firstRow = acknowledged[0]?.id ?? 0;
  const consumers = [...lab.consumers].map(async ([slot, consumer]) => ({
    slot,
    firstRow,
    received: await consumer.received(),
  }));
  return { acknowledged, kept, consumers: await Promise.all(consumers) };
}

/** Only what was recorded during the trial, so that an earlier record excuses nothing. */
function historyEvidence(
  trial: Trial,
  earlier: readonly SlotHistoryEntry[],
  now: readonly SlotHistoryEntry[],
): Evidence {
  const added = <Range extends Gap | Undone>(of: (entry: SlotHistoryEntry) => readonly Range[]): Range[] =>
    now
      .flatMap(of)
      .filter(({ slot, from }) => !earlier.flatMap(of).some((old) => old.slot === slot && old.from === from));
  const failovers = trial.failovers.map((failover): Failover => {
    const entry = now.slice(earlier.length).find(({ leader }) => leader === failover.successor);
    if (entry === undefined) return failover;
    const ready = entry.slots.filter(({ verdict }) => verdict.kind === 'ready').map(({ slot }) => slot);
    return { ...failover, slots: { ready, withGap: entry.gaps.map(({ slot }) => slot) } };
  });
  const unverified = now.slice(earlier.length).flatMap((entry) => entry.unverified?.slots ?? []);
  return { unverified, gaps: added(({ gaps }) => gaps), undone: added(({ undone = [] }) => undone), failovers };
}

async function keepState(lab: Lab, name: string): Promise<string> {
  await lab.command('client', 'list');
  if (lab.options.agent === 'slotkeeper') {
    await lab.command('client', 'slots');
    lab.note(`slot_history: ${JSON.stringify(await lab.consul.read('slot_history').catch(String))}`);
  }
  return lab.keepLogs(name);
}
