// The runs of `npm run lab -- table`.

import { inTurns, type Job } from '../figures/jobs.ts';
import type { Selection } from '../figures/runner.ts';
import { measureIdle } from './idle.ts';
import type { Lab } from './lab.ts';
import type { LabOptions } from './options.ts';
import { scenarioOf } from './scenarios.ts';
import { findingsIn, idleRow, tableReport, tableResult, type TableResult } from './table-report.ts';
import { tableRows, type TableRow } from './table-rows.ts';
import { runTrial } from './trial.ts';

type Agent = LabOptions['agent'];

/** The options of the command. */
interface Table {
  readonly folder: string;
  readonly rows: readonly string[] | undefined;
  readonly agents: readonly Agent[] | undefined;
  readonly runs: number;
  readonly labs: number;
  readonly idle: number;
  readonly released: string | undefined;
  readonly slack: number;
}

export function tableSelection(table: Table, print: (line: string) => void): Selection<TableResult> {
  const { folder, rows, agents = ['patroni', 'slotkeeper'], released: agentBin } = table;
  const trials = tableRows
    .filter(({ name }) => rows?.includes(name) ?? true)
    .flatMap((row) => agents.flatMap((agent) => Array.from({ length: table.runs }, () => trial(row, agent, table))));
  const idles = [
    ...agents.map((agent) => idle(agent, optionsFor(agent), table)),
    ...(agentBin === undefined ? [] : [idle('released', { ...optionsFor('slotkeeper'), agentBin }, table)]),
  ];
  return {
    print,
    store: { folder, schema: tableResult, reports: { 'table.md': tableReport } },
    turns: [{ jobs: [...(table.idle > 0 ? idles : []), ...inTurns(trials)], atOnce: table.labs }],
    nameOf: ({ agent, row }) => `${agent} ${row}`,
    summaryOf: (result) => [`${result.agent} ${result.summary}`, ...findingsIn([result])].join('\n  FAILED: '),
    conclude: (results) => {
      print(`\n${tableReport(results)}`);
      return findingsIn(results);
    },
  };
}

/** Patroni runs without a slot, so that no run waits for the restarts that its copies need. */
function optionsFor(agent: Agent): Partial<LabOptions> {
  return { agent, consumers: agent === 'patroni' ? [] : ['recvlogical'], maxReplicationSlots: 20 };
}

function trial({ name: row, scenario, options, dcs }: TableRow, agent: Agent, { slack }: Table): Job<TableResult> {
  return {
    name: `${agent} ${row}`,
    lab: { ...optionsFor(agent), ...options, dcs: dcs?.[agent] ?? {} },
    measure: async (lab: Lab) => {
      const outcome = await runTrial(lab, row, scenarioOf(scenario), slack);
      const { figures, primaries, verdict, failures, summary, logs } = outcome;
      const twoPrimaries = verdict.oneWritable.result === 'failed';
      return { row, agent, figures, primaries, twoPrimaries, failures, summary, logs };
    },
  };
}

function idle(agent: string, options: Partial<LabOptions>, { idle: seconds }: Table): Job<TableResult> {
  return {
    name: `${agent} ${idleRow}`,
    lab: options,
    spendsLab: true,
    measure: async (lab) => {
      const figures = await measureIdle(lab, seconds);
      const costs = Object.entries(figures).map(([name, value]) => `${value.toFixed(2)} ${name}`);
      return { row: idleRow, agent, figures, failures: lab.failures, summary: `idle, per minute: ${costs.join('; ')}` };
    },
  };
}
