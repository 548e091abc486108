import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeError } from '../../../src/base/errors.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { inTurns, runInLabs, type LabJob } from '../../support/network/lab-jobs.ts';
import { requireNamespaces } from '../../support/network/machine.ts';
import { readResults } from '../../support/network/results-file.ts';
import { round } from '../statistics.ts';
import { comparisonChart } from './chart.ts';
import { contenders } from './contenders.ts';
import { chartName, writeDocs } from './docs.ts';
import { prepareEnvironment } from './environment.ts';
import { labOptionsOf, measureEvent } from './events.ts';
import { measureNativeCrash } from './native-crash.ts';
import type { Comparison } from './options.ts';
import { planOf, type Run } from './plan.ts';
import { defectsIn, formatSample, result, spreadOf, type Measured, type Result } from './results.ts';
import { measureSlots } from './slots.ts';
import { comparisonTable } from './table.ts';

type Recorder = (run: Run, measured: Measured) => void;

/** Runs what the folder's results still lack, and returns the exit status. All three files are current after every run. */
export async function runComparison(comparison: Comparison): Promise<number> {
  const { folder, print } = comparison;
  mkdirSync(folder, { recursive: true });
  const file = join(folder, 'results.jsonl');
  const { kept, runs } = planOf(comparison, readResults(file, result));
  const results = [...kept];
  const report = (): void => {
    writeFileSync(join(folder, 'table.md'), comparisonTable(results));
    writeFileSync(join(folder, chartName), comparisonChart(results));
  };
  if (runs.length > 0) {
    if (runs.some((run) => labJobOf(run, comparison) !== null)) await requireNamespaces();
    const environment = await prepareEnvironment(comparison);
    if (comparison.repeat) writeFileSync(file, kept.map(lineOf).join(''));
    await measureAll(runs, comparison, ({ row, contender, inParallel }, measured) => {
      const one = { row, contender, ...measured, inParallel, load: round(loadavg()[0]!), environment };
      results.push(one);
      appendFileSync(file, lineOf(one));
      report();
      print(`${results.length - kept.length}/${runs.length} ${summaryOf(one)}`);
    });
  }
  report();
  print(`the results are in ${folder}\n\n${comparisonTable(results)}`);
  if (comparison.writeDocs) {
    if (results.length === 0) throw new Error(`--write-docs needs results, but ${file} has none`);
    await writeDocs(fileURLToPath(new URL('../../../docs', import.meta.url)), results);
  }
  const defects = defectsIn(results);
  for (const defect of defects) print(`FAILED: ${defect}`);
  return defects.length > 0 ? 1 : 0;
}

/** Parallel runs come last, so that their load has no effect on the other runs. */
async function measureAll(runs: readonly Run[], comparison: Comparison, record: Recorder): Promise<void> {
  const failed = (run: Run, error: unknown, logs: string | null = null): void => {
    comparison.print(`${run.contender} ${run.row}: ${describeError(error)}`);
    // What follows the first clause names folders and quotes logs, which do not belong in the table.
    const failure = describeError(error).split(/[;\n]/)[0]!;
    record(run, { figures: {}, failure, ...(logs === null ? {} : { logs }) });
  };
  const inLabs = (inParallel: boolean): Promise<void> => {
    const jobs = runs.filter((run) => run.inParallel === inParallel).flatMap((run) => labJobOf(run, comparison) ?? []);
    return runInLabs(inTurns(jobs), inParallel ? comparison.labs : 1, {
      onResult: ({ run }, measured) => record(run, measured),
      onAbort: ({ run }, error, logs) => failed(run, error, logs),
    });
  };
  const inSandboxes = async (queue: Run[]): Promise<void> => {
    for (const run of takeEach(queue)) {
      await measureInSandbox(run, comparison).then(
        (measured) => record(run, measured),
        (error: unknown) => failed(run, error),
      );
    }
  };
  const withoutLab = runs.filter((run) => labJobOf(run, comparison) === null);
  const together = withoutLab.filter(({ inParallel }) => inParallel);
  await inLabs(false);
  await inSandboxes(withoutLab.filter(({ inParallel }) => !inParallel));
  await Promise.all(
    Array.from({ length: Math.min(comparison.labs, comparison.slots.length) }, () => inSandboxes(together)),
  );
  await inLabs(true);
}

/** Several loops can share the queue. */
function* takeEach(queue: Run[]): Generator<Run> {
  while (queue.length > 0) yield queue.shift()!;
}

/** Null for a run that needs no lab. */
function labJobOf(
  run: Run,
  { major, longTimeoutSeconds }: Comparison,
): (LabJob<Measured> & { readonly run: Run }) | null {
  const { agent, dcs } = contenders[run.contender];
  if (agent === null || !('event' in run)) return null;
  return {
    run,
    row: run.row,
    options: labOptionsOf(agent, dcs, run.event, major),
    measure: (lab) => measureEvent(lab, run.event, longTimeoutSeconds),
  };
}

async function measureInSandbox(run: Run, comparison: Comparison): Promise<Measured> {
  const sandbox = await Sandbox.open({
    progress: (line) => comparison.print(`  ${run.contender} ${run.row}: ${line}`),
  });
  try {
    return await ('slots' in run
      ? measureSlots(sandbox, contenders[run.contender], run.slots, comparison)
      : measureNativeCrash(sandbox, comparison.major, comparison.longTimeoutSeconds * 1_000));
  } finally {
    await sandbox.close();
  }
}

function lineOf(one: Result): string {
  return `${JSON.stringify(one)}\n`;
}

function summaryOf({ contender, row, figures, failure, findings = [], logs }: Result): string {
  const medians = Object.entries(figures).flatMap(([name, samples]) => {
    const spread = spreadOf(samples);
    return spread === null ? [] : `${name} ${formatSample(spread.median, Number.isInteger(spread.median))}`;
  });
  const notes = [
    ...(failure === undefined ? [] : [failure]),
    ...findings,
    ...(logs === undefined ? [] : [`logs are in ${logs}`]),
  ];
  return [`${contender} ${row}: ${medians.join(', ')}`, ...notes].join('\n  ');
}
