import { loadavg } from 'node:os';
import { fileURLToPath } from 'node:url';
import { describeError } from '../../../src/base/errors.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { inSandbox, runJobs, type Job } from '../../support/figures/jobs.ts';
import { watchLoad } from '../../support/figures/load-average.ts';
import { ResultFolder } from '../../support/figures/result-folder.ts';
import { round, seriesOf } from '../../support/figures/statistics.ts';
import { formatSample } from '../../support/figures/table.ts';
import type { Lab } from '../../support/network/lab.ts';
import { requireNamespaces } from '../../support/network/machine.ts';
import { comparisonChart } from './chart.ts';
import { contenders } from './contenders.ts';
import { chartName, writeDocs } from './docs.ts';
import { prepareEnvironment } from './environment.ts';
import { labOptionsOf, measureEvent } from './events.ts';
import { measureIdle } from './idle.ts';
import { watchLeftovers, type Leftovers } from './leftovers.ts';
import { measureNativeCrash } from './native-crash.ts';
import type { Comparison } from './options.ts';
import { planOf, type Run } from './plan.ts';
import { defectsIn, result, type Measured, type Result } from './results.ts';
import { measureSlots } from './slots.ts';
import { comparisonTable } from './table.ts';

type Recorder = (run: Run, measured: Measured, load: number) => void;

/** Runs what the folder's results still lack, and returns the exit status. */
export async function runComparison(comparison: Comparison): Promise<number> {
  const { print } = comparison;
  const reports = { 'table.md': comparisonTable, [chartName]: comparisonChart };
  const folder = new ResultFolder(comparison.folder, result, reports);
  const { kept, turns } = planOf(comparison, folder.results);
  const runs = turns.flat();
  if (runs.length > 0) {
    if (runs.some((run) => run.kind === 'event' && contenders[run.contender].agent !== null)) await requireNamespaces();
    const environment = await prepareEnvironment(comparison);
    if (comparison.repeat) folder.replace(kept);
    const record: Recorder = ({ row, contender }, measured, load) => {
      const one = { row, contender, ...measured, meanLoad: round(load, 2), environment };
      folder.add(one);
      print(`${folder.results.length - kept.length}/${runs.length} ${summaryOf(one)}`);
    };
    for (const turn of turns) {
      const leftovers = await watchLeftovers();
      const jobs = turn.map((run) => jobOf(run, comparison, leftovers, record));
      // Idle clusters use too little CPU time to disturb each other.
      await runJobs(jobs, turn[0]?.kind === 'idle' ? jobs.length : 1);
      await leftovers.untilGone();
    }
  }
  const { results } = folder;
  print(`the results are in ${comparison.folder}\n\n${comparisonTable(results)}`);
  if (comparison.writeDocs) {
    if (results.length === 0) throw new Error(`--write-docs needs results, but ${folder.file} has none`);
    await writeDocs(fileURLToPath(new URL('../../../docs', import.meta.url)), results);
  }
  const defects = defectsIn(results);
  for (const defect of defects) print(`FAILED: ${defect}`);
  return defects.length > 0 ? 1 : 0;
}

function jobOf(run: Run, comparison: Comparison, leftovers: Leftovers, record: Recorder): Job {
  const { major, longTimeoutSeconds } = comparison;
  const { row } = run;
  const contender = contenders[run.contender];
  const say = (line: string): void => comparison.print(`${run.contender} ${row}: ${line}`);
  // A lab that does not start leaves it undefined.
  let load: number | undefined;
  const watched = async (measure: () => Promise<Measured>): Promise<Measured> => {
    const meanLoad = watchLoad();
    try {
      return await measure();
    } finally {
      load = meanLoad();
      leftovers.note();
    }
  };
  const finish = (measured: Measured): void => record(run, measured, load ?? loadavg()[0]!);
  const onAbort: Job['onAbort'] = (error, logs) => {
    say(describeError(error));
    // What follows the first clause names folders and quotes logs, which do not belong in the table.
    finish({ figures: {}, failure: describeError(error).split(/[;\n]/)[0]!, ...(logs === null ? {} : { logs }) });
  };
  if (run.kind === 'event' && contender.agent !== null) {
    const lab = labOptionsOf(contender.agent, contender.dcs, run.event, major);
    const measure = (open: Lab): Promise<void> =>
      watched(() => measureEvent(open, run.event, longTimeoutSeconds)).then(finish);
    return { row, onAbort, lab, measure };
  }
  const measureIn = (sandbox: Sandbox): Promise<Measured> => {
    if (run.kind === 'slots') return measureSlots(sandbox, run.contender, run.slots, comparison);
    if (run.kind === 'idle') return measureIdle(sandbox, contender, comparison);
    return measureNativeCrash(sandbox, major, longTimeoutSeconds * 1_000);
  };
  const measure = (): Promise<void> => inSandbox(say, (sandbox) => watched(() => measureIn(sandbox))).then(finish);
  return { row, onAbort, lab: null, measure };
}

function summaryOf({ contender, row, figures, failure, findings = [], logs }: Result): string {
  const medians = Object.entries(figures).flatMap(([name, samples]) =>
    samples.length === 0 ? [] : `${name} ${formatSample(seriesOf(samples).median, samples.every(Number.isInteger))}`,
  );
  const notes = [failure ?? [], findings, logs === undefined ? [] : `logs are in ${logs}`].flat();
  return [`${contender} ${row}: ${medians.join(', ')}`, ...notes].join('\n  ');
}
