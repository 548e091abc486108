import { Subject, VirtualTimeScheduler } from 'rxjs';
import { expect, test } from 'vitest';
import type { AgentEvent } from '../../../src/report/event/event.ts';
import { watchRestFailures } from '../../../src/report/rest/failing.ts';

/** When the problem appears and ends, in seconds, for failures at these seconds. */
function changesAfter(failedAtSeconds: readonly number[]): readonly (readonly [number, boolean])[] {
  const scheduler = new VirtualTimeScheduler();
  const events$ = new Subject<AgentEvent>();
  const changes: [number, boolean][] = [];
  watchRestFailures(events$, { scheduler }).subscribe({
    next: ({ present }) => changes.push([scheduler.now() / 1000, present]),
    error: (error: unknown) => expect.unreachable(String(error)),
  });
  for (const at of failedAtSeconds)
    scheduler.schedule(() => events$.next({ kind: 'rest_interrupted', why: 'out of memory' }), at * 1000);
  scheduler.flush();
  return changes;
}

test('a REST thread that keeps failing is a problem until it has run for a minute', () => {
  expect(changesAfter([1, 3, 5, 7, 50])).toEqual([
    [5, true],
    [110, false],
  ]);
});

test('occasional failures of the REST thread are no problem', () => {
  expect(changesAfter([1, 3, 70, 72, 140])).toEqual([]);
});
