import { expect, test } from 'vitest';
import { NotPossible, occasionally } from '../../../../src/slots/postgres/look/occasional.ts';
import { systemClock } from '../../../support/system-clock.ts';

function aCheck() {
  let nowMs = 0;
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const latest = occasionally<string>('promotion', { clock, awaitedMs: 10 }, 20_000);
  /** Each call has new inputs, so it waits for the check. */
  return async (afterMs: number, check: () => Promise<string>) => {
    nowMs += afterMs;
    const { result, unmade } = await latest(String(nowMs), check);
    return [result, ...unmade.map(({ cause }) => cause)];
  };
}

const passes = () => Promise.resolve('sound');

test('a result stops being evidence when its check keeps failing, and counts again after a success', async () => {
  const after = aCheck();
  const fails = () => Promise.reject(new Error('EIO'));
  expect(await after(0, passes)).toEqual(['sound']);
  for (let count = 1; count < 4; count += 1) expect(await after(5_000, fails)).toEqual(['sound', 'failed']);
  expect(await after(5_000, fails)).toEqual(['sound', 'keeps_failing']);
  expect(await after(5_000, passes)).toEqual(['sound']);
});

test('a check that hangs keeps failing, and is not started again', async () => {
  const after = aCheck();
  expect(await after(0, () => new Promise(() => undefined))).toEqual([null]);
  expect(await after(44_000, passes)).toEqual([null]);
  expect(await after(1_000, passes)).toEqual([null, 'keeps_failing']);
});

test.each<Error>([new NotPossible('no right'), Object.assign(new Error('permission denied'), { code: 'EACCES' })])(
  'a check without the right never counts as failing: %s',
  async (error) => {
    const after = aCheck();
    for (let count = 0; count < 6; count += 1)
      expect(await after(5_000, () => Promise.reject(error))).toEqual([null, 'not_possible']);
  },
);
