import { keyOf } from '../../src/domain/action.ts';
import { partsOf } from '../../src/turn/observation.ts';
import type { Judge } from './judge.ts';
import type { AgentRun } from './sim-agent.ts';

const withinMs = 10_000;
/** Far more than an agent does for a good reason, with positions that are written at most once a second. */
const mostTimes = 100;

/** What has no effect is not repeated in a loop (C8): whatever is begun too often has none that its agent sees. */
export class RepetitionChecks {
  readonly #nowMs: () => number;
  readonly #judge: Judge;
  readonly #begun = new Map<string, { readonly sinceMs: number; times: number }>();

  constructor(nowMs: () => number, judge: Judge) {
    this.#nowMs = nowMs;
    this.#judge = judge;
  }

  turned(run: AgentRun): void {
    const learnt = run.turn?.learnt;
    if (learnt === undefined || learnt.kind === 'left') return;
    for (const part of partsOf(learnt)) if (part.kind === 'started') this.#count(run, keyOf(part.action));
  }

  #count(run: AgentRun, what: string): void {
    const nowMs = this.#nowMs();
    const key = `${run.name} ${what}`;
    const before = this.#begun.get(key);
    // Another run of the agent has another clock.
    const isOver = before === undefined || nowMs < before.sinceMs || nowMs - before.sinceMs > withinMs;
    const begun = isOver ? { sinceMs: nowMs, times: 0 } : before;
    begun.times += 1;
    this.#begun.set(key, begun);
    if (begun.times === 1) return;
    this.#judge.check(
      'noLoop',
      begun.times > mostTimes && `${run.name} has begun ${what} ${begun.times} times in ${nowMs - begun.sinceMs} ms`,
    );
  }
}
