import { VirtualTimeScheduler } from 'rxjs';
import { expect, test } from 'vitest';
import { lifelineAvailability } from '../../../../src/manage/lifeline/availability.ts';

function watched() {
  const scheduler = new VirtualTimeScheduler();
  const availability = lifelineAvailability(scheduler);
  const reports: (string | null)[] = [];
  availability.problems$.subscribe({
    next: ({ present, problem }) => reports.push(present ? problem.what.split(',')[0]! : null),
    error: (error: unknown) => reports.push(String(error)),
  });
  const wait = (ms: number) => {
    scheduler.maxFrames = scheduler.frame + ms;
    scheduler.schedule(() => undefined, ms);
    scheduler.flush();
  };
  const live = (ms: number) => {
    availability.started();
    availability.answered();
    wait(ms);
  };
  return { ...availability, reports, wait, live };
}

test('a lifeline that exits before it answers is reported until another answers', () => {
  const { started, ended, live, reports } = watched();
  started();
  ended('exited with status 1');
  expect(reports).toEqual(['the lifeline exited with status 1']);
  live(0);
  expect(reports).toEqual(['the lifeline exited with status 1', null]);
});

test('a lifeline that hangs at its start is reported until it answers', () => {
  const { started, answered, wait, reports } = watched();
  started();
  wait(9_000);
  expect(reports).toEqual([]);
  wait(1_000);
  answered();
  expect(reports).toEqual(['the lifeline does not answer', null]);
});

test('a lifeline that keeps exiting is reported until one is stable', () => {
  const { ended, live, wait, reports } = watched();
  for (const reported of [0, 0, 1, 1]) {
    live(100);
    ended('was terminated by SIGABRT');
    expect(reports).toHaveLength(reported);
  }
  live(9_000);
  expect(reports).toEqual(['the lifeline was terminated by SIGABRT']);
  wait(1_000);
  expect(reports.at(-1)).toBeNull();
});

test('lifelines that are killed now and then are not reported', () => {
  const { ended, live, reports } = watched();
  for (let life = 0; life < 5; life += 1) {
    live(10_000);
    ended('was terminated by SIGKILL');
  }
  expect(reports).toEqual([]);
});
