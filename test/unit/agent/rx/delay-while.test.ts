import { TestScheduler } from 'rxjs/testing';
import { expect, test } from 'vitest';
import { delayWhile } from '../../../../src/agent/rx/delay-while.ts';

test.each([
  ['not at all', 0, 'a'],
  ['until the condition ends', 250, '300ms a'],
  ['until the limit', Infinity, '1s a'],
])('a value waits %s', (_title, untilMs, expected) => {
  const scheduler = new TestScheduler((actual, wanted) => expect(actual).toEqual(wanted));
  scheduler.run(({ cold, expectObservable }) => {
    expectObservable(cold('a').pipe(delayWhile(() => scheduler.now() < untilMs, 1_000, scheduler))).toBe(expected);
  });
});
