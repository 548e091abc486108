// A queue of measurements, each in a network lab or in a sandbox.

import { isDeepStrictEqual } from 'node:util';
import { Sandbox } from '../../sandbox/processes.ts';
import { Lab } from '../network/lab.ts';
import type { LabOptions } from '../network/options.ts';

interface JobBase {
  readonly row: string;
  /** The lab did not start, or the measurement threw. The next job gets a new lab. */
  readonly onAbort: (error: unknown, logs: string | null) => void;
}

interface LabJob extends JobBase {
  readonly lab: Partial<LabOptions>;
  /** No other job can use the lab afterwards. */
  readonly spendsLab?: boolean;
  readonly measure: (lab: Lab) => Promise<void>;
}

export type Job = LabJob | (JobBase & { readonly lab: null; readonly measure: () => Promise<void> });

/** Alternates between the kinds of labs, so that all agents meet the same load. */
export function inTurns(jobs: readonly Job[]): Job[] {
  const turns = jobs.map((job, index) => ({
    job,
    // The kind with the most jobs left comes first.
    left: jobs.slice(index).filter(({ lab }) => isDeepStrictEqual(lab, job.lab)).length,
  }));
  return turns.sort((a, b) => b.left - a.left).map(({ job }) => job);
}

export async function runJobs(jobs: readonly Job[], atOnce: number): Promise<void> {
  const queue = [...jobs];
  const work = async (): Promise<void> => {
    while (queue.length > 0) {
      const job = queue.shift()!;
      await (job.lab === null ? job.measure().catch((error: unknown) => job.onAbort(error, null)) : useLab(job, queue));
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

/** Starting a lab costs more CPU than a trial, so it goes on to every queued job with the same options. */
async function useLab(first: LabJob, queue: Job[]): Promise<void> {
  let job = first;
  let lab: Lab | undefined;
  try {
    lab = await Lab.start(first.lab);
    for (;;) {
      await job.measure(lab);
      const next = queue.findIndex((other) => isDeepStrictEqual(other.lab, first.lab));
      if (next < 0 || job.spendsLab === true) return;
      job = queue.splice(next, 1)[0] as LabJob;
    }
  } catch (error) {
    job.onAbort(error, (await lab?.keepLogs(job.row)) ?? null);
  } finally {
    await lab?.close();
  }
}

export async function inSandbox<T>(
  progress: (line: string) => void,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  const sandbox = await Sandbox.open({ progress });
  try {
    return await work(sandbox);
  } finally {
    await sandbox.close();
  }
}
