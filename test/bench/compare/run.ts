import { loadavg } from 'node:os';
import { fileURLToPath } from 'node:url';
import { describeError } from '../../../src/base/errors.ts';
import { inSandbox, inTurns, runJobs, type Job } from '../../support/figures/jobs.ts';
import { ResultFolder } from '../../support/figures/result-folder.ts';
import { round, seriesOf } from '../../support/figures/statistics.ts';
import { formatSample } from '../../support/figures/table.ts';
import { requireNamespaces } from '../../support/network/machine.ts';
import { comparisonChart } from './chart.ts';
import { contenders } from './contenders.ts';
import { chartName, writeDocs } from './docs.ts';
import { prepareEnvironment } from './environment.ts';
import { labOptionsOf, measureEvent } from './events.ts';
import { measureNativeCrash } from './native-crash.ts';
import type { Comparison } from './options.ts';
import { planOf, type Run } from './plan.ts';
import { defectsIn, result, type Measured, type Result } from './results.ts';
import { measureSlots } from './slots.ts';
import { comparisonTable } from './table.ts';

/** Runs what the folder's results still lack, and returns the exit status. */
export async function runComparison(comparison: Comparison): Promise<number> {
  const { labs, print } = comparison;
  const reports = { 'table.md': comparisonTable, [chartName]: comparisonChart };
  const folder = new ResultFolder(comparison.folder, result, reports);
  const { kept, runs } = planOf(comparison, folder.results);
  if (runs.length > 0) {
    if (runs.some((run) => 'event' in run && contenders[run.contender].agent !== null)) await requireNamespaces();
    const environment = await prepareEnvironment(comparison);
    if (comparison.repeat) folder.replace(kept);
    const record = ({ row, contender, inParallel }: Run, measured: Measured): void => {
      const one = { row, contender, ...measured, inParallel, load: round(loadavg()[0]!), environment };
      folder.add(one);
      print(`${folder.results.length - kept.length}/${runs.length} ${summaryOf(one)}`);
    };
    const jobs = (inParallel: boolean, where: 'lab' | 'sandbox'): Job[] =>
      runs
        .filter((run) => run.inParallel === inParallel)
        .map((run) => jobOf(run, comparison, (measured) => record(run, measured)))
        .filter(({ lab }) => where === (lab === null ? 'sandbox' : 'lab'));
    // Parallel runs come last, so that their load has no effect on the other runs.
    await runJobs([...inTurns(jobs(false, 'lab')), ...jobs(false, 'sandbox')], 1);
    await runJobs(jobs(true, 'sandbox'), Math.min(labs, comparison.slots.length));
    await runJobs(inTurns(jobs(true, 'lab')), labs);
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

function jobOf(run: Run, comparison: Comparison, record: (measured: Measured) => void): Job {
  const { major, longTimeoutSeconds } = comparison;
  const { row } = run;
  const contender = contenders[run.contender];
  const say = (line: string): void => comparison.print(`${run.contender} ${row}: ${line}`);
  const onAbort: Job['onAbort'] = (error, logs) => {
    say(describeError(error));
    // What follows the first clause names folders and quotes logs, which do not belong in the table.
    record({ figures: {}, failure: describeError(error).split(/[;\n]/)[0]!, ...(logs === null ? {} : { logs }) });
  };
  if ('event' in run && contender.agent !== null) {
    const lab = labOptionsOf(contender.agent, contender.dcs, run.event, major);
    return { row, onAbort, lab, measure: (open) => measureEvent(open, run.event, longTimeoutSeconds).then(record) };
  }
  const measure = (): Promise<void> =>
    inSandbox(say, (sandbox) =>
      'slots' in run
        ? measureSlots(sandbox, contender, run.slots, comparison)
        : measureNativeCrash(sandbox, major, longTimeoutSeconds * 1_000),
    ).then(record);
  return { row, onAbort, lab: null, measure };
}

function summaryOf({ contender, row, figures, failure, findings = [], logs }: Result): string {
  const medians = Object.entries(figures).flatMap(([name, samples]) =>
    samples.length === 0 ? [] : `${name} ${formatSample(seriesOf(samples).median, samples.every(Number.isInteger))}`,
  );
  const notes = [failure ?? [], findings, logs === undefined ? [] : `logs are in ${logs}`].flat();
  return [`${contender} ${row}: ${medians.join(', ')}`, ...notes].join('\n  ');
}
