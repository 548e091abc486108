import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import { afterAll, expect } from 'vitest';
import { simulatorProgram } from '../simulator-program.ts';
import { answerOf } from '../many-seeds.ts';
import type { RangeReport } from '../seed-range.ts';
import type { Counts } from '../tally.ts';

/** The test files of one worker share these, because V8 needs seconds to optimize the agent. They exit with the worker. */
const idle: ChildProcess[] = [];

/**
 * Returns a function that plays a scene with the seeds from 1 to `seeds`, expects no violation, and resolves to what happened.
 * It uses a process of its own, which is tuned for histories.
 */
export function useScenes(): (scene: string, seeds?: number) => Promise<Counts> {
  const busy = new Set<ChildProcess>();
  // After a test's timeout.
  afterAll(() => busy.forEach((child) => child.kill()));
  const ask = async (child: ChildProcess, question: object): Promise<RangeReport> => {
    busy.add(child);
    const report = await answerOf<RangeReport>(child, question).finally(() => busy.delete(child));
    idle.push(child);
    return report;
  };
  const askNew = async (question: object): Promise<RangeReport> => {
    const program = await simulatorProgram(path.join(import.meta.dirname, 'lead-seed-process.ts'));
    // A process that has answered has loaded all its files.
    return ask(program.start(), question).finally(program.remove);
  };
  return async (scene, seeds = 1) => {
    const question = { from: 1, to: seeds, scene };
    const child = idle.pop();
    const { violation, counts } = await (child === undefined ? askNew(question) : ask(child, question));
    if (violation !== null) expect.fail(`scene ${scene}, ${violation.explanation}`);
    return new Map(counts);
  };
}
