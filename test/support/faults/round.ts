import { expect, type TestContext } from 'vitest';
import { longestGapMs } from '../../demo/writer.ts';
import { suffer, type Fault } from './faults.ts';
import type { Phase } from './phases.ts';
import { recoveryMs, type Scene } from './scene.ts';
import type { Acceptance } from '../verdict/witness.ts';
import { refereeOf } from '../verdict/referee.ts';

/** What a fault came to, for the report of `npm run test:faults`. */
export interface FaultFigures {
  readonly phase: string;
  readonly fault: string;
  /** The longest time without an acknowledged write, from the fault on; null = the clients had not begun. */
  readonly gapMs: number | null;
  /** From the end of the fault until one led all the others, the slot ready on each. */
  readonly wholeMs: number;
  /** How many servers accepted writes, one after the other. */
  readonly writers: number;
}

declare module 'vitest' {
  interface TaskMeta {
    fault?: FaultFigures;
  }
}

export interface Round {
  readonly phase: Phase;
  readonly fault: Fault;
  /** Over the fault's own. */
  readonly lastsMs?: number;
}

/** One fault in one phase, and what has to be so meanwhile and afterwards (`endure`). */
export async function play(scene: Scene, { phase, fault, lastsMs }: Round, task: TestContext['task']): Promise<void> {
  await endure(scene, task, {
    name: { phase: phase.name, fault: fault.name },
    exclusive: fault.exclusive,
    isFirst: phase.isFirst,
    happen: async () => {
      const { victim, restore } = await phase.reach(scene);
      const beganAtMs = performance.now();
      await suffer(fault, scene, victim, lastsMs);
      await restore();
      return beganAtMs;
    },
  });
}

export interface Ordeal {
  readonly name: Pick<FaultFigures, 'phase' | 'fault'>;
  readonly exclusive: Acceptance;
  /** Whether the cluster is made in it, so that there are no clients yet. */
  readonly isFirst: boolean;
  /** Resolves to when it began, once it is over. */
  readonly happen: () => Promise<number>;
}

/**
 * One server at a time accepts writes all the while; afterwards the cluster is whole again by itself, no acknowledged write is
 * lost, and the consumer gets every row.
 */
export async function endure(scene: Scene, task: TestContext['task'], ordeal: Ordeal): Promise<void> {
  const referee = refereeOf(scene.cluster);
  referee.probeWith(ordeal.exclusive);
  referee.expect({
    required: ['oneWritable', 'rowsKept', 'missesRecorded'],
    lostRows: 0,
    gapsIn: [],
    withoutWritesMs: recoveryMs,
    catchUpMs: recoveryMs,
  });
  const beganAtMs = await ordeal.happen();
  const endedAtMs = performance.now();
  if (ordeal.isFirst) await scene.beginTraffic();
  await scene.untilWhole();
  const wholeMs = performance.now() - endedAtMs;
  await scene.untilMoreRows(50);
  const gapMs = ordeal.isFirst ? null : longestGapMs(scene.writer.acknowledged, beganAtMs);
  task.meta.fault = { ...ordeal.name, gapMs, wholeMs, writers: referee.runs().length };
  // Within the test, so that the suite prints the logs and replaces the scene after a failure.
  expect((await referee.rule()).failures).toEqual([]);
}
