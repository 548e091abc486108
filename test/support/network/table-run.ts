import { inTurns, runJobs, type Job } from '../figures/jobs.ts';
import { ResultFolder } from '../figures/result-folder.ts';
import { measureIdle } from './idle.ts';
import type { Lab } from './lab.ts';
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

type Measure = (lab: Lab) => Promise<Omit<TableResult, 'row' | 'agent'>>;

/** Runs what the folder's results still lack, and returns the exit status. */
export async function runTable(run: TableRun): Promise<number> {
  const { agents, releasedBin, print } = run;
  const folder = new ResultFolder(run.folder, tableResult, { 'table.md': tableReport });
  const missing = (row: string, agent: string, lab: Partial<LabOptions>, measure: Measure): Job[] => {
    const wanted = row === idleRow ? Number(run.idleSeconds > 0) : run.runs;
    const done = folder.results.filter((one) => one.row === row && one.agent === agent).length;
    const record = async (open: Lab): Promise<void> => {
      const result = { row, agent, ...(await measure(open)) };
      folder.add(result);
      print(
        [`${folder.results.length}/${total} ${agent} ${result.summary}`, ...findingsIn([result])].join('\n  FAILED: '),
      );
    };
    const onAbort: Job['onAbort'] = (error, logs) =>
      print(`ABORTED ${agent} ${row}: ${String(error)}${logs === null ? '' : `; logs are in ${logs}`}`);
    return Array.from({ length: wanted - done }, () => ({
      row,
      lab,
      spendsLab: row === idleRow,
      measure: record,
      onAbort,
    }));
  };
  const idle = (agent: string, lab: Partial<LabOptions>): Job[] =>
    missing(idleRow, agent, lab, idleCost(run.idleSeconds));
  const trials = run.rows.flatMap((row) =>
    agents.flatMap((agent) => {
      const lab = { ...optionsFor(agent), ...row.options, dcs: row.dcs?.[agent] ?? {} };
      return missing(row.name, agent, lab, trial(row, run.slackSeconds));
    }),
  );
  const queue = [
    ...agents.flatMap((agent) => idle(agent, optionsFor(agent))),
    ...(releasedBin === null ? [] : idle('released', { ...optionsFor('slotkeeper'), agentBin: releasedBin })),
    ...inTurns(trials),
  ];
  const total = folder.results.length + queue.length;
  await runJobs(queue, run.labs);
  const { results } = folder;
  print(`\n${tableReport(results)}`);
  if (results.length === total) return findingsIn(results).length > 0 ? 1 : 0;
  print(`${total - results.length} runs were aborted; run the same command again to repeat them`);
  return 2;
}

/** Patroni runs without a slot, so that no run waits for the restarts that its copies need. */
function optionsFor(agent: LabOptions['agent']): Partial<LabOptions> {
  return { agent, consumers: agent === 'patroni' ? [] : ['recvlogical'], maxReplicationSlots: 20 };
}

function trial({ name, scenario }: TableRow, slackSeconds: number): Measure {
  return async (lab) => {
    const outcome = await runTrial(lab, name, scenarioOf(scenario), slackSeconds);
    const { figures, primaries, verdict, failures, summary, logs } = outcome;
    return { figures, primaries, twoPrimaries: verdict.oneWritable.result === 'failed', failures, summary, logs };
  };
}

function idleCost(seconds: number): Measure {
  return async (lab) => {
    const figures = await measureIdle(lab, seconds);
    const measured = Object.entries(figures).map(([name, value]) => `${value.toFixed(2)} ${name}`);
    return { figures, failures: lab.failures, summary: `idle, per minute: ${measured.join('; ')}` };
  };
}
