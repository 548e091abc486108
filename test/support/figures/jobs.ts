// A queue of measurements, each in a network lab or in sandboxes.

import { isDeepStrictEqual } from 'node:util';
import { describeError } from '../../../src/base/errors.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { Lab } from '../network/lab.ts';
import type { LabOptions } from '../network/options.ts';
import { watchLeftovers } from './leftovers.ts';

export type InSandbox = <T>(work: (sandbox: Sandbox) => Promise<T>) => Promise<T>;

interface InLab<Result> {
  readonly lab: Partial<LabOptions>;
  /** No other job can use the lab afterwards. */
  readonly spendsLab?: boolean;
  readonly measure: (lab: Lab) => Promise<Result>;
}

export type Job<Result> = {
  /** The contender and the row. The runs of a series have the same name. */
  readonly name: string;
  /** What is recorded if the job throws or its lab does not start. Without it, the next command repeats the job. */
  readonly failed?: (reason: string, logs: string | null) => Result;
} & (InLab<Result> | { readonly lab: null; readonly measure: (inSandbox: InSandbox) => Promise<Result> });

/** Alternates between the kinds of labs, so that all agents meet the same load. */
export function inTurns<Result>(jobs: readonly Job<Result>[]): Job<Result>[] {
  // The kind with the most jobs left comes first.
  const left = (job: Job<Result>): number =>
    jobs.slice(jobs.indexOf(job)).filter(({ lab }) => isDeepStrictEqual(lab, job.lab)).length;
  return jobs.toSorted((a, b) => left(b) - left(a));
}

/** Resolves when no process of the jobs is left. */
export async function runJobs<Result>(
  jobs: readonly Job<Result>[],
  atOnce: number,
  print: (line: string) => void,
  record: (result: Result) => void,
): Promise<void> {
  const queue = [...jobs];
  const leftovers = await watchLeftovers();
  const useNext = async (): Promise<void> => {
    let job = queue.shift()!;
    let lab: Lab | undefined;
    const say = (line: string): void => print(`${job.name}: ${line}`);
    try {
      if (job.lab === null) {
        const noted: InSandbox = (work) => inSandbox(say, (sandbox) => work(sandbox).finally(leftovers.note));
        record(await job.measure(noted));
        return;
      }
      lab = await Lab.start(job.lab);
      // Starting a lab costs more CPU than a trial, so it serves every queued job with the same options.
      for (;;) {
        record(await job.measure(lab).finally(leftovers.note));
        const next = queue.findIndex((other) => isDeepStrictEqual(other.lab, job.lab));
        if (next < 0 || job.spendsLab === true) return;
        job = queue.splice(next, 1)[0] as typeof job;
      }
    } catch (error) {
      const logs = (await lab?.keepLogs(job.name.replaceAll(' ', '-'))) ?? null;
      say(`ABORTED: ${describeError(error)}${logs === null ? '' : `; logs are in ${logs}`}`);
      if (job.failed !== undefined) record(job.failed(describeError(error), logs));
    } finally {
      await lab?.close();
    }
  };
  const work = async (): Promise<void> => {
    while (queue.length > 0) await useNext();
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  await leftovers.untilGone();
}

export async function inSandbox<T>(
  progress: (line: string) => void,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  const sandbox = await Sandbox.open({ progress });
  return work(sandbox).finally(() => sandbox.close());
}
