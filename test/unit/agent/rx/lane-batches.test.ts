import { setImmediate as settled } from 'node:timers/promises';
import { Subject, VirtualTimeScheduler } from 'rxjs';
import { expect, test } from 'vitest';
import { lanes } from '../../../../src/agent/rx/lanes.ts';

/** Each letter is a piece of work with its own lane. Its result is the capital letter; `h` hangs, and `x` is never batched. */
function batching() {
  const scheduler = new VirtualTimeScheduler();
  const wanted$ = new Subject<readonly string[]>();
  const events: string[] = [];
  lanes<string, string>(wanted$, {
    laneOf: (work) => work,
    started: (work) => work,
    run: (work) => (work === 'h' ? new Promise(() => undefined) : Promise.resolve(work.toUpperCase())),
    batches: {
      groupOf: (work) => (work === 'x' ? null : 'all'),
      least: 3,
      waitMs: 500,
      join: (all) => all.join(''),
      scheduler,
    },
  }).subscribe({ next: (event) => events.push(event), error: () => events.push('error') });
  const want = (...works: readonly string[]): Promise<void> => {
    wanted$.next(works);
    return settled();
  };
  return { want, events, scheduler };
}

test('a group takes two events, whatever its size', async () => {
  const { want, events } = batching();
  await want('a', 'b', 'x', 'c', 'd');
  expect(events).toEqual(['x', 'abcd', 'X', 'ABCD']);
});

test('a small group is reported piece by piece', async () => {
  const { want, events } = batching();
  await want('a', 'b');
  expect(events).toEqual(['a', 'b', 'A', 'B']);
});

test('work that hangs delays its group once, and unreported work is not repeated', async () => {
  const { want, events, scheduler } = batching();
  await want('a', 'b', 'h');
  await want('a', 'b', 'h');
  scheduler.flush();
  expect(scheduler.now()).toBe(500);
  await want('a', 'h');
  expect(events).toEqual(['abh', 'AB', 'a', 'A']);
});
