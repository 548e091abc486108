// A queue of measurements that share labs.

import { isDeepStrictEqual } from 'node:util';
import { Lab } from './lab.ts';
import type { LabOptions } from './options.ts';

export interface LabJob<Result> {
  readonly row: string;
  readonly options: Partial<LabOptions>;
  /** No other job can use the lab afterwards. */
  readonly spendsLab?: true;
  readonly measure: (lab: Lab) => Promise<Result>;
}

export interface JobListener<Job extends LabJob<unknown>> {
  readonly onResult: (job: Job, result: Awaited<ReturnType<Job['measure']>>) => void;
  /** The lab did not start, or the measurement threw. The next job gets a new lab. */
  readonly onAbort: (job: Job, error: unknown, logs: string | null) => void;
}

/** Alternates between the kinds of labs, so that all agents meet the same load. */
export function inTurns<Job extends LabJob<unknown>>(jobs: readonly Job[]): Job[] {
  const turns = jobs.map((job, index) => ({
    job,
    // The kind with the most jobs left comes first.
    left: jobs.slice(index).filter(({ options }) => isDeepStrictEqual(options, job.options)).length,
  }));
  return turns.sort((a, b) => b.left - a.left).map(({ job }) => job);
}

/** Runs the jobs in up to `labs` labs at once. */
export async function runInLabs<Job extends LabJob<unknown>>(
  jobs: readonly Job[],
  labs: number,
  listener: JobListener<Job>,
): Promise<void> {
  const queue = [...jobs];
  const work = async (): Promise<void> => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) await useLab(job, queue, listener);
  };
  await Promise.all(Array.from({ length: labs }, work));
}

/** Starting a lab costs more CPU than a trial, so it goes on to every queued job with the same options. */
async function useLab<Job extends LabJob<unknown>>(
  first: Job,
  queue: Job[],
  listener: JobListener<Job>,
): Promise<void> {
  let job = first;
  let lab: Lab | undefined;
  try {
    lab = await Lab.start(first.options);
    for (;;) {
      listener.onResult(job, (await job.measure(lab)) as Awaited<ReturnType<Job['measure']>>);
      const next = queue.findIndex(({ options }) => isDeepStrictEqual(options, first.options));
      if (next < 0 || job.spendsLab) return;
      job = queue.splice(next, 1)[0]!;
    }
  } catch (error) {
    listener.onAbort(job, error, (await lab?.keepLogs(job.row)) ?? null);
  } finally {
    await lab?.close();
  }
}
