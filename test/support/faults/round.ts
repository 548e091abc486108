import { expect, type TestContext } from 'vitest';
import { longestGapMs, type Writer } from '../../demo/writer.ts';
import { suffer, type Fault } from './faults.ts';
import type { Phase } from './phases.ts';
import { recoveryMs, startLoad, untilProtected } from './under-load.ts';
import type { ClusterUnderTest } from '../cluster.ts';
import { untilMoreRows } from '../orders.ts';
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
export async function play(
  cluster: ClusterUnderTest,
  writer: Writer | null,
  { phase, fault, lastsMs }: Round,
  task: TestContext['task'],
): Promise<void> {
  await endure(cluster, writer, task, {
    name: { phase: phase.name, fault: fault.name },
    exclusive: fault.exclusive,
    hitsPromotion: phase.name === 'promotion',
    happen: async () => {
      const { victim, restore } = await phase.reach(cluster);
      const beganAtMs = performance.now();
      await suffer(fault, cluster, victim, lastsMs);
      await restore();
      return beganAtMs;
    },
  });
}

export interface Ordeal {
  readonly name: Pick<FaultFigures, 'phase' | 'fault'>;
  readonly exclusive: Acceptance;
  /** Whether a fault can hit a member during its promotion, and so end the write barrier early. */
  readonly hitsPromotion: boolean;
  /** Resolves to when it began, once it is over. */
  readonly happen: () => Promise<number>;
}

/**
 * One server at a time accepts writes all the while; afterwards the cluster is whole again by itself, no acknowledged write is
 * lost, and the consumer gets every row. `writer` is null if the cluster is built during the ordeal; the load then starts afterwards.
 */
export async function endure(
  cluster: ClusterUnderTest,
  writer: Writer | null,
  task: TestContext['task'],
  ordeal: Ordeal,
): Promise<void> {
  const referee = refereeOf(cluster);
  referee.probeWith(ordeal.exclusive);
  referee.expect({
    required: ['oneWritable', 'rowsKept', 'missesRecorded'],
    lostRows: 0,
    gapsIn: ordeal.hitsPromotion ? ['orders'] : [],
    withoutWritesMs: recoveryMs,
    catchUpMs: recoveryMs,
  });
  const beganAtMs = await ordeal.happen();
  const endedAtMs = performance.now();
  const load = writer ?? (await startLoad(cluster));
  await untilProtected(cluster);
  const wholeMs = performance.now() - endedAtMs;
  await untilMoreRows(load, 50);
  const gapMs = writer === null ? null : longestGapMs(writer.acknowledged, beganAtMs);
  task.meta.fault = { ...ordeal.name, gapMs, wholeMs, writers: referee.runs().length };
  expect((await referee.rule()).failures).toEqual([]);
}
