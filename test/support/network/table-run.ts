import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { measureIdle } from './idle.ts';
import { Lab } from './lab.ts';
import type { LabOptions } from './options.ts';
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

interface Job {
  readonly row: string;
  readonly agent: string;
  readonly options: Partial<LabOptions>;
  readonly measure: (lab: Lab) => Promise<Omit<TableResult, 'row' | 'agent'>>;
}

/** Runs what the folder's results still lack, and returns the exit status. Both files are current after every run. */
export async function runTable(run: TableRun): Promise<number> {
  const { folder, print } = run;
  mkdirSync(folder, { recursive: true });
  const file = join(folder, 'results.jsonl');
  const results = readResults(file);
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
  const work = async (): Promise<void> => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) await useLab(job, queue, record, print);
  };
  report();
  await Promise.all(Array.from({ length: run.labs }, work));
  print(`\n${tableReport(results)}`);
  if (results.length === total) return findingsIn(results).length > 0 ? 1 : 0;
  print(`${total - results.length} runs were aborted; run the same command again to repeat them`);
  return 2;
}

/** Alternates between the kinds of labs, so that both agents meet the same load. */
function inTurns(jobs: readonly Job[]): Job[] {
  const turns = jobs.map((job, index) => ({
    job,
    // The kind with the most jobs left comes first.
    left: jobs.slice(index).filter(({ options }) => isDeepStrictEqual(options, job.options)).length,
  }));
  return turns.sort((a, b) => b.left - a.left).map(({ job }) => job);
}

function readResults(file: string): TableResult[] {
  const lines = readFileSync(file, { encoding: 'utf8', flag: 'a+' }).split('\n');
  return lines.flatMap((line, index) => {
    try {
      return line === '' ? [] : [tableResult.parse(JSON.parse(line))];
    } catch (cause) {
      throw new Error(`line ${index + 1} of ${file} is not a result; delete it to repeat that run`, { cause });
    }
  });
}

/** Starting a lab costs more CPU than a trial, so it goes on to every queued job with the same options. */
async function useLab(
  first: Job,
  queue: Job[],
  record: (result: TableResult) => void,
  print: TableRun['print'],
): Promise<void> {
  let job = first;
  let lab: Lab | undefined;
  try {
    lab = await Lab.start(first.options);
    for (;;) {
      record({ row: job.row, agent: job.agent, ...(await job.measure(lab)) });
      const next = queue.findIndex(({ options }) => isDeepStrictEqual(options, first.options));
      if (next < 0 || job.row === idleRow) return;
      job = queue.splice(next, 1)[0]!;
    }
  } catch (error) {
    const logs = lab === undefined ? '' : `; logs are in ${await lab.keepLogs(job.row)}`;
    print(`ABORTED ${job.agent} ${job.row}: ${String(error)}${logs}`);
  } finally {
    await lab?.close();
  }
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
  return variants.map((variant) => ({ ...variant, row: idleRow, measure }));
}
