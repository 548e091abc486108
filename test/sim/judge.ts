import { type Invariant, invariants } from './invariants.ts';
import type { Violation } from './violation.ts';

/** Records which invariants a history has put to the test, and the first one that it broke. */
export class Judge {
  readonly #checked = new Set<Invariant>();
  readonly #onViolation: (violation: Violation) => void;
  #violation: Violation | null = null;

  constructor(onViolation: (violation: Violation) => void) {
    this.#onViolation = onViolation;
  }

  get checked(): ReadonlySet<Invariant> {
    return this.#checked;
  }

  get violation(): Violation | null {
    return this.#violation;
  }

  /** Call it whenever the premise of the invariant occurs, and only then. `wrong`: how it is broken; false = it holds. */
  check(invariant: Invariant, wrong: string | false): void {
    this.#checked.add(invariant);
    if (wrong === false || this.#violation !== null) return;
    const { rule } = invariants[invariant];
    this.#violation = { rule, message: `${rule}: ${wrong}` };
    this.#onViolation(this.#violation);
  }
}
