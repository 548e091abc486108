import { existsSync, readdirSync } from 'node:fs';
import process from 'node:process';
import { childrenOf, isRunning, untilGone } from '../../sandbox/system.ts';
import { statOf } from './usage.ts';

const withinMs = 30_000;

/** A helper, such as the lifeline, outlives its agent for a moment, and must not disturb the next measurement. */
export interface Leftovers {
  /** Call it before a cluster is closed, while its processes still descend from this one. */
  readonly note: () => void;
  /** Throws if a noted process does not end. */
  readonly untilGone: () => Promise<void>;
}

/** Concerns the processes that are started from now on. */
export async function watchLeftovers(): Promise<Leftovers> {
  const earlier = await childrenOf(process.pid);
  const noted = new Set<number>();
  const note = (): void => {
    const parents = parentsOfAll();
    const below = (parent: number): number[] =>
      [...parents].flatMap(([pid, its]) => (its === parent && !earlier.includes(pid) ? [pid, ...below(pid)] : []));
    for (const pid of below(process.pid)) noted.add(pid);
  };
  return {
    note,
    untilGone: async () => {
      if (await untilGone([...noted], withinMs)) return;
      const pids = [...noted].filter(isRunning).join(', ');
      throw new Error(`the processes ${pids} still run ${withinMs / 1_000} s after their cluster was closed`);
    },
  };
}

function parentsOfAll(): ReadonlyMap<number, number> {
  const pids = (existsSync('/proc') ? readdirSync('/proc') : []).map(Number).filter(Number.isInteger);
  return new Map(pids.map((pid) => [pid, statOf(pid)?.fields[1] ?? 0]));
}
