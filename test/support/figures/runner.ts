// The benchmark runner. `npm run bench`, `npm run compare` and `npm run lab -- table` each give it a selection.

import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { z } from 'zod';
import { runJobs, type Job } from './jobs.ts';

export interface Turn<Result> {
  readonly jobs: readonly Job<Result>[];
  readonly atOnce: number;
}

/** A folder whose results.jsonl has a line for each run, so that an interrupted command can continue. */
interface Store<Result> {
  readonly folder: string;
  readonly schema: z.ZodType<Result>;
  /** The content of each report, by the name of its file. They are rewritten after every run. */
  readonly reports: Readonly<Record<string, (results: readonly Result[]) => string>>;
  /** Discards the earlier results of the selected runs. */
  readonly repeat?: boolean;
}

export interface Selection<Result> {
  readonly store?: Store<Result>;
  /** All runs, including those that the store already has. */
  readonly turns: readonly Turn<Result>[];
  readonly print: (line: string) => void;
  /** The name of the job that gives such a result. */
  readonly nameOf: (result: Result) => string;
  readonly summaryOf?: (result: Result) => string;
  /** Called before the first job, if there is one. */
  readonly prepare?: (jobs: readonly Job<Result>[]) => Promise<void>;
  /** Presents the results, and returns slotkeeper's defects. */
  readonly conclude: (results: readonly Result[]) => Promise<readonly string[]> | readonly string[];
}

/** The earlier results that remain, and the runs that they lack. */
export function planOf<Result>(
  { turns, store, nameOf }: Selection<Result>,
  earlier: readonly Result[],
): { readonly kept: readonly Result[]; readonly turns: readonly Turn<Result>[] } {
  const all = turns.flatMap(({ jobs }) => jobs);
  const kept = earlier.filter((one) => store?.repeat !== true || !all.some(({ name }) => name === nameOf(one)));
  const isMissing = (job: Job<Result>): boolean =>
    all.filter(({ name }) => name === job.name).indexOf(job) >= kept.filter((one) => nameOf(one) === job.name).length;
  const missing = turns.map((turn) => ({ ...turn, jobs: turn.jobs.filter(isMissing) }));
  return { kept, turns: missing.filter(({ jobs }) => jobs.length > 0) };
}

/** Runs what the folder still lacks. Resolves to 1 if slotkeeper has a defect, and otherwise to 0. Throws if a run left no result. */
export async function runSelection<Result>(selection: Selection<Result>): Promise<number> {
  const { store, print, summaryOf = selection.nameOf } = selection;
  const { kept, turns } = planOf(selection, store === undefined ? [] : readResults(store));
  const jobs = turns.flatMap((turn) => turn.jobs);
  if (jobs.length > 0) await selection.prepare?.(jobs);
  const results = [...kept];
  const save = (write: typeof appendFileSync, some: readonly Result[]): void => {
    if (store === undefined) return;
    write(join(store.folder, 'results.jsonl'), some.map((one) => `${JSON.stringify(one)}\n`).join(''));
    for (const [name, of] of Object.entries(store.reports)) writeFileSync(join(store.folder, name), of(results));
  };
  if (store?.repeat === true) save(writeFileSync, kept);
  else save(appendFileSync, []);
  const record = (result: Result): void => {
    results.push(result);
    save(appendFileSync, [result]);
    print(`${results.length - kept.length}/${jobs.length} ${summaryOf(result)}`);
  };
  for (const turn of turns) await runJobs(turn.jobs, turn.atOnce, print, record);
  const defects = await selection.conclude(results);
  for (const defect of defects) print(`FAILED: ${defect}`);
  const aborted = kept.length + jobs.length - results.length;
  if (aborted > 0) throw new Error(`${aborted} runs were aborted; run the same command again to repeat them`);
  return defects.length > 0 ? 1 : 0;
}

function readResults<Result>({ folder, schema }: Store<Result>): Result[] {
  mkdirSync(folder, { recursive: true });
  const file = join(folder, 'results.jsonl');
  const lines = readFileSync(file, { encoding: 'utf8', flag: 'a+' }).split('\n');
  return lines.flatMap((line, index) => {
    try {
      return line === '' ? [] : [schema.parse(JSON.parse(line))];
    } catch (cause) {
      throw new Error(`line ${index + 1} of ${file} is not a result; delete it to repeat that run`, { cause });
    }
  });
}
