import type { Step } from '../../../src/domain/hints/hint.ts';
import type { StepName } from '../../../src/domain/hints/steps.ts';
import { executors, Impossible, Refusal } from './executors.ts';
import { type Printed, readStatus, wordsOf } from './printed.ts';
import type { Stage } from './stage.ts';

/** How long a step is given to show its effect before the operator turns to the next one. */
const effectMs = 15_000;
/** A step that has been printed ever since is run again after so long. */
const againMs = 45_000;

/** Runs the first step that `status` prints, once it has been shown for a while, and reads nothing else. */
export class Operator {
  printed: Printed | null = null;
  /** When a step was last run or refused. */
  actedAtMs = 0;
  readonly #stage: Stage;
  readonly #patienceMs: number;
  #shownSinceMs = new Map<string, number>();
  readonly #ranAtMs = new Map<string, number>();
  readonly #impossible = new Set<string>();
  #summary = '';

  constructor(stage: Stage, patienceMs: number) {
    this.#stage = stage;
    this.#patienceMs = patienceMs;
  }

  look(): void {
    const { world } = this.#stage;
    const nowMs = world.time.nowMs();
    const printed = readStatus(world, this.#stage.keys());
    this.printed = printed;
    this.#tellOf(printed);
    const steps = new Map(printed.steps.map((step) => [wordsOf(step), step]));
    this.#shownSinceMs = new Map([...steps.keys()].map((words) => [words, this.#shownSinceMs.get(words) ?? nowMs]));
    // A step that is no longer printed has done its work. If it returns, it is a new one.
    for (const words of this.#ranAtMs.keys()) if (!steps.has(words)) this.#ranAtMs.delete(words);
    for (const [words, step] of steps) {
      const ranAgoMs = nowMs - (this.#ranAtMs.get(words) ?? -Infinity);
      if (ranAgoMs < effectMs) return;
      if (ranAgoMs < againMs) continue;
      if (nowMs - this.#shownSinceMs.get(words)! < this.#patienceMs) return;
      if (this.#run(step, words) === 'tried') return;
    }
  }

  #run(step: Step, words: string): 'tried' | 'impossible' {
    const stage = this.#stage;
    const { time, tally } = stage.world;
    const execute = executors[step.name as StepName];
    if (execute === undefined) {
      stage.properties.fail('unknown step', `${step.name}: ${words}`);
      return 'tried';
    }
    try {
      execute(stage, step);
      stage.tell('operator', words);
      tally.count(`step ${step.name}`);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (error instanceof Impossible) {
        if (!this.#impossible.has(words)) stage.tell('operator', `cannot ${words}: ${error.message}`);
        this.#impossible.add(words);
        return 'impossible';
      }
      stage.tell('operator', `tries to ${words}: ${error.message}`);
    }
    this.#impossible.delete(words);
    this.#ranAtMs.set(words, time.nowMs());
    this.actedAtMs = time.nowMs();
    return 'tried';
  }

  #tellOf({ health, findings, steps }: Printed): void {
    const subjects = new Set(findings.map(({ member, subject }) => `${member ?? 'cluster'}: ${subject}`));
    const names = new Set(steps.map(({ name, member }) => (member === null ? name : `${name} ${member}`)));
    const summary = `${health} [${[...subjects].join(', ')}] steps: ${[...names].join(', ') || 'none'}`;
    if (summary !== this.#summary) this.#stage.tell('status', summary);
    this.#summary = summary;
  }
}
