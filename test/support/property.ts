import process from 'node:process';
import * as fc from 'fast-check';
import { expect } from 'vitest';

/**
 * How many generated cases must reach an `expect`: all of them, a number of them, or a number for each premise that the
 * property reports with `met`. About half of what is observed leaves room for changes to the generators.
 */
export type Minimum = 'always' | number | Readonly<Record<string, number>>;

/** Fixed, so that no minimum is missed by chance. Other seeds explore other cases. */
const seed = Number(process.env['SLOTKEEPER_PROPERTY_SEED'] ?? 1);

const anyAssertion = 'an assertion';
const premisesOfCase = new Set<string>();

/** Reports that the current case meets a premise. It counts only if the case also reaches an `expect`. */
export function met(premise: string): void {
  premisesOfCase.add(premise);
}

/** `fc.assert`, which also fails if too few cases put the property to the test. */
export async function assertProperty<Values>(
  property: fc.Property<Values>,
  minimum: Minimum,
  { numRuns = 100, examples = [] }: Pick<fc.Parameters<Values>, 'numRuns' | 'examples'> = {},
): Promise<void> {
  const least = typeof minimum === 'object' ? minimum : { [anyAssertion]: minimum === 'always' ? numRuns : minimum };
  const minimums = Object.values(least);
  if (minimums.length === 0 || minimums.some((times) => times < 1)) throw new RangeError('a minimum is at least 1');
  const counts = new Map<string, number>();
  let assertionsBefore = 0;
  const before = fc.beforeEach(() => {
    premisesOfCase.clear();
    if (typeof minimum !== 'object') met(anyAssertion);
    assertionsBefore = expect.getState().assertionCalls;
  });
  const after = fc.afterEach(() => {
    if (expect.getState().assertionCalls === assertionsBefore) return;
    for (const premise of premisesOfCase) counts.set(premise, (counts.get(premise) ?? 0) + 1);
  });
  await fc.assert(property, { seed, numRuns, examples, plugins: [before, after] });
  // Thrown, because an `expect` here would make a property without assertions look as if it had one.
  for (const premise of new Set([...Object.keys(least), ...counts.keys()])) {
    const [times, wanted] = [counts.get(premise) ?? 0, least[premise]];
    if (wanted === undefined) throw new Error(`the premise "${premise}" has no minimum`);
    if (times < wanted) throw new Error(`${times} of ${numRuns} cases reached ${premise}; the minimum is ${wanted}`);
  }
}
