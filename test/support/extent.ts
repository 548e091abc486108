import process from 'node:process';

/** `tour` and `ci` are the selections in test/suites.ts, `suite` is a whole suite, and `long` adds its long/ folder. */
export type Extent = 'tour' | 'ci' | 'suite' | 'long';

const extents: readonly Extent[] = ['tour', 'ci', 'suite', 'long'];

function extentOfRun(): Extent {
  const named = process.env['SLOTKEEPER_TEST_EXTENT'] ?? (process.env['SLOTKEEPER_TEST_LONG'] ? 'long' : 'suite');
  const found = extents.find((each) => each === named);
  if (found === undefined) throw new Error(`SLOTKEEPER_TEST_EXTENT is "${named}"; allowed are ${extents.join(', ')}`);
  return found;
}

export const extent: Extent = extentOfRun();

/** The tour takes less than ten minutes and needs no root: one PostgreSQL, few histories, one cluster. */
export const isQuick: boolean = extent === 'tour';

/** CI runs one variant of a scenario that its suite repeats for several versions or seeds. */
export const isCiSelection: boolean = extent === 'ci';
