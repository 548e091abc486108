import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type Heard, Rhythm } from '../../../../src/agent/watch/rhythm.ts';
import { systemClock } from '../../../support/system-clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each<[Heard, number]>([
  ['nothing', 5_000],
  ['something', 1_000],
])('where %s is heard, the next look comes after %i ms', async (heard, dueMs) => {
  const rhythm = new Rhythm(systemClock);
  rhythm.setPace({ afterMs: 1_000, atLatestMs: 5_000, glance: null });
  rhythm.begin(heard);
  let isDue = false;
  void rhythm.wait().then(() => (isDue = true));
  await vi.advanceTimersByTimeAsync(dueMs - 1);
  expect(isDue).toBe(false);
  await vi.advanceTimersByTimeAsync(1);
  expect(isDue).toBe(true);
});

test('what was heard may not have counted yet at the look that follows: another one comes soon', async () => {
  const rhythm = new Rhythm(systemClock);
  rhythm.setPace({ afterMs: 1_000, atLatestMs: 5_000, glance: null });
  const waited = async (): Promise<number> => {
    const sinceMs = systemClock.monotonicMs();
    rhythm.begin('nothing');
    const due = rhythm.wait().then(() => systemClock.monotonicMs() - sinceMs);
    await vi.advanceTimersByTimeAsync(5_000);
    return due;
  };
  rhythm.noteActivity();
  expect(await waited()).toBeCloseTo(1_000, -1);
  expect(await waited()).toBeCloseTo(5_000, -1);
});
