import { expect, test } from 'vitest';
import { isSaidAgain, loudnessOf } from '../../../src/report/event/loudness.ts';

test.each([
  [0, 'info'],
  [9_999, 'info'],
  [10_000, 'warn'],
  [59_999, 'warn'],
  [60_000, 'error'],
  [86_400_000, 'error'],
])('trouble %i ms old is said as %s', (ageMs, level) => {
  expect(loudnessOf(ageMs)).toBe(level);
});

test('what lasts a night is said a dozen times, further and further apart', () => {
  const said: number[] = [];
  for (let second = 1; second <= 8 * 3_600; second += 1) {
    if (isSaidAgain((second - 1) * 1_000, second * 1_000)) said.push(second);
  }
  expect(said).toEqual([10, 60, 120, 240, 480, 960, 1_920, 3_840, 7_680, 15_360]);
});
