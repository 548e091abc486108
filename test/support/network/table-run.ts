import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { measureIdle } from './idle.ts';
import { inTurns, runInLabs, type LabJob } from './lab-jobs.ts';
import type { LabOptions } from './options.ts';
import { readResults } from './results-file.ts';
import { scenarioOf } from './scenarios.ts';
import { findingsIn, idleRow, tableReport, tableResult, type TableResult } from './table-report.ts';
import type { TableRow } from './table-rows.ts';
import { runTrial } from './trial.ts';

export interface TableRun {
  readonly folder: string;
  readonly rows: readonly TableRow[];
  readonly agents: readonly LabOptions['agent'][];
  readonly runs: number;
  readonly labs: number;
  /** 0 skips the measurement. */
  readonly idleSeconds: number;
  readonly releasedBin: string | null;
  readonly slackSeconds: number;
  readonly print: (line: string) => void;
}

interface Job extends LabJob<Omit<TableResult, 'row' | 'agent'>> {
  readonly agent: string;
}

/** Runs what the folder's results still lack, and returns the exit status. Both files are current after every run. */
export async function runTable(run: TableRun): Promise<number> {
  const { folder, print } = run;
  mkdirSync(folder, { recursive: true });
  const file = join(folder, 'results.jsonl');
  const results = readResults(file, tableResult);
  const missing = (job: Job, wanted: number): Job[] => {
    const done = results.filter(({ row, agent }) => row === job.row && agent === job.agent).length;
    return Array.from({ length: wanted - done }, () => job);
  };
  const queue = [
    ...idleJobs(run).flatMap((job) => missing(job, 1)),
    ...inTurns(trialJobs(run).flatMap((job) => missing(job, run.runs))),
  ];
  const total = results.length + queue.length;
  const report = (): void => writeFileSync(join(folder, 'table.md'), tableReport(results));
  const record = (result: TableResult): void => {
    results.push(result);
    appendFileSync(file, `${JSON.stringify(result)}\n`);
    report();
    print(
      [`${results.length}/${total} ${result.agent} ${result.summary}`, ...findingsIn([result])].join('\n  FAILED: '),
    );
  };
  report();
  await runInLabs(queue, run.labs, {
    onResult: ({ row, agent }, measured) => record({ row, agent, ...measured }),
    onAbort: ({ row, agent }, error, logs) =>
      print(`ABORTED ${agent} ${row}: ${String(error)}${logs === null ? '' : `; logs are in ${logs}`}`),
  });
  print(`\n${tableReport(results)}`);
  if (results.length === total) return findingsIn(results).length > 0 ? 1 : 0;
  print(`${total - results.length} runs were aborted; run the same command again to repeat them`);
  return 2;
}

/** Patroni runs without a slot, so that no run waits for the restarts that its copies need. */
function optionsFor(agent: LabOptions['agent']): Partial<LabOptions> {
  return { agent, consumers: agent === 'patroni' ? [] : ['recvlogical'], maxReplicationSlots: 20 };
}

function trialJobs({ rows, agents, slackSeconds }: TableRun): Job[] {
  return rows.flatMap(({ name, scenario, options, dcs }) =>
    agents.map((agent): Job => ({
      row: name,
      agent,
      options: { ...optionsFor(agent), ...options, dcs: dcs?.[agent] ?? {} },
      measure: async (lab) => {
        const { figures, primaries, verdict, failures, summary, logs } = await runTrial(
          lab,
          name,
          scenarioOf(scenario),
          slackSeconds,
        );
        return { figures, primaries, twoPrimaries: verdict.oneWritable.result === 'failed', failures, summary, logs };
      },
    })),
  );
}

function idleJobs({ agents, idleSeconds, releasedBin }: TableRun): Job[] {
  if (idleSeconds === 0) return [];
  const measure: Job['measure'] = async (lab) => {
    const figures = await measureIdle(lab, idleSeconds);
    const measured = Object.entries(figures).map(([name, value]) => `${value.toFixed(2)} ${name}`);
    return { figures, failures: lab.failures, summary: `idle, per minute: ${measured.join('; ')}` };
  };
  const variants = [
    ...agents.map((agent) => ({ agent, options: optionsFor(agent) })),
    ...(releasedBin === null
      ? []
      : [{ agent: 'released', options: { ...optionsFor('slotkeeper'), agentBin: releasedBin } }]),
  ];
  return variants.map((variant) => ({ ...variant, row: idleRow, spendsLab: true, measure }));
}
