// A vitest setup file. Every sandbox cluster gets a referee, and every test ends in a verdict on each cluster that it had open.

import { afterEach, beforeEach, type TestContext } from 'vitest';
import { activity } from '../../sandbox/activity.ts';
import { Referee, referees } from './referee.ts';
import { describeVerdict, summarizeVerdict, type Verdict } from './verdict.ts';

declare module 'vitest' {
  interface TaskMeta {
    verdicts?: readonly Verdict[];
  }
}

type Task = TestContext['task'];

/** The running test. Concurrent tests cannot be matched with clusters, so their clusters are judged only when they close. */
let current: Task | null = null;
const failedVerdicts: string[] = [];

async function conclude(referee: Referee, task: Task): Promise<void> {
  if (task.result?.state === 'fail' || task.result?.state === 'skip') return;
  const { verdict, failures } = await referee.rule();
  task.meta.verdicts = [...(task.meta.verdicts ?? []), verdict];
  console.info(`verdict: ${summarizeVerdict(verdict)}`);
  if (failures.length > 0) failedVerdicts.push(`${failures.join('\n')}\n\nAll checks:\n${describeVerdict(verdict)}`);
}

function throwFailures(): void {
  if (failedVerdicts.length > 0)
    throw new Error(`verdict (see development/test-verdict.md): ${failedVerdicts.splice(0).join('\n\n')}`);
}

activity.on('cluster', (cluster, sandbox) => {
  const referee = new Referee(cluster);
  referees.set(cluster.members, referee);
  sandbox.atClose(async () => {
    referees.delete(cluster.members);
    try {
      if (current !== null) await conclude(referee, current);
    } finally {
      referee.stop();
    }
    if (current?.concurrent === true) throwFailures();
  });
});
activity.on('writer', (log) => referees.forEach(({ writers }) => writers.add(log)));
activity.on('consumer', (consumer) => referees.forEach(({ consumers }) => consumers.add(consumer)));
activity.on('promotion', (server) => referees.forEach(({ promotedByTest }) => promotedByTest.add(server)));

beforeEach(({ task }) => {
  current = task;
  if (task.concurrent !== true) for (const referee of referees.values()) referee.beginTest();
});

afterEach(async ({ task }) => {
  if (task.concurrent === true) return;
  current = null;
  for (const referee of referees.values()) await conclude(referee, task);
  throwFailures();
});
