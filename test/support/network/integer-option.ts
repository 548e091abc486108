/** An option for yargs that accepts only whole numbers. */
export function integer(
  name: string,
  describe: string,
  least = 1,
): { type: 'number'; describe: string; coerce: (value: number) => number } {
  const coerce = (value: number): number => {
    if (!Number.isSafeInteger(value) || value < least)
      throw new Error(`--${name} must be an integer of at least ${least}`);
    return value;
  };
  return { type: 'number', describe, coerce };
}
