import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { assertProperty, met, type Minimum } from '../../support/property.ts';

/** Checks a rule against the numbers 0 to 9. */
function checking(minimum: Minimum, rule: (digit: number) => void): Promise<void> {
  const examples = Array.from({ length: 10 }, (_, digit): [number] => [digit]);
  return assertProperty(fc.property(fc.nat(9), rule), minimum, { numRuns: 10, examples });
}

function belowThree(digit: number): void {
  if (digit < 3) expect(digit).toBeLessThan(3);
}

test('a property fails if too few cases reach an assertion', async () => {
  await expect(checking(3, belowThree)).resolves.toBeUndefined();
  await expect(checking(4, belowThree)).rejects.toThrow('3 of 10 cases reached an assertion; the minimum is 4');
  await expect(checking('always', belowThree)).rejects.toThrow('the minimum is 10');
});

test('a premise needs a minimum, and counts only with an assertion', async () => {
  const rule = (digit: number): void => {
    met(digit % 2 === 0 ? 'even' : 'odd');
    belowThree(digit);
  };
  await expect(checking({ even: 2, odd: 1 }, rule)).resolves.toBeUndefined();
  await expect(checking({ even: 2, odd: 2 }, rule)).rejects.toThrow('1 of 10 cases reached odd');
  await expect(checking({ even: 2 }, rule)).rejects.toThrow('"odd" has no minimum');
});

test.each<Minimum>([0, {}, { even: 0 }])('%j is refused as a minimum', async (minimum) => {
  await expect(checking(minimum, belowThree)).rejects.toThrow(RangeError);
});

test('a counterexample fails the property', async () => {
  const isNotSeven = (digit: number): void => {
    expect(digit).not.toBe(7);
  };
  await expect(checking(1, isNotSeven)).rejects.toThrow('Counterexample: [7]');
});

test('no property is run without a minimum', () => {
  const root = path.resolve(import.meta.dirname, '../..');
  const runsProperties = /\bfc\.(assert|check)\b|\b(assert|check)\b[^;]*\} from 'fast-check'/;
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.ts') && runsProperties.test(readFileSync(path.join(root, name), 'utf8')),
  );
  expect(files).toEqual([path.join('support', 'property.ts')]);
});
