import process from 'node:process';

/**
 * `tour` and `ci` are the selections in test/suites.ts, `suite` is a whole suite, and `long` adds its long/ folder. `release`
 * selects the same files as `long`, and requires every prerequisite.
 */
export type Extent = 'tour' | 'ci' | 'suite' | 'long' | 'release';

const extents: readonly Extent[] = ['tour', 'ci', 'suite', 'long', 'release'];

function extentOfRun(): Extent {
  const named = process.env['SLOTKEEPER_TEST_EXTENT'] ?? (process.env['SLOTKEEPER_TEST_LONG'] ? 'long' : 'suite');
  const found = extents.find((each) => each === named);
  if (found === undefined) throw new Error(`SLOTKEEPER_TEST_EXTENT is "${named}"; allowed are ${extents.join(', ')}`);
  return found;
}

export const extent: Extent = extentOfRun();

/** The tour takes a few minutes and needs no root: one PostgreSQL, few histories, one cluster. */
export const isQuick: boolean = extent === 'tour';

/** CI runs one variant of a scenario that its suite repeats for several versions or seeds. */
export const isCiSelection: boolean = extent === 'ci';

/** The variants of a scenario to run: in CI the first or the last one, and otherwise all. */
export function oneInCi<Variant>(which: 'first' | 'last', variants: readonly Variant[]): readonly Variant[] {
  if (!isCiSelection) return variants;
  return which === 'first' ? variants.slice(0, 1) : variants.slice(-1);
}

/** A missing prerequisite fails the run, instead of leaving tests out. */
export const isStrict: boolean = extent === 'ci' || extent === 'release';
