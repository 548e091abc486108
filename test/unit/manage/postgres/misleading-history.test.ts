import { expect, test } from 'vitest';
import { misleadingHistory } from '../../../../src/manage/postgres/rebuild/misleading-history.ts';

const line = (timeline: number, ...ends: readonly (readonly [number, bigint])[]) => ({
  timeline,
  switches: ends.map(([ended, lsn]) => ({ timeline: ended, lsn, reason: '' })),
});
const restored = line(3, [1, 0x900n], [2, 0x400n]);

test.each([
  ['the timeline before the one that was never reached', line(1), restored],
  ['another descendant of that timeline', line(4, [1, 0x800n]), restored],
  ['another timeline with the number of the one that was never reached', line(2, [1, 0x800n]), restored],
  [
    'timelines that agree again after the first difference',
    line(3, [1, 0x800n], [2, 0x400n]),
    line(4, [1, 0x900n], [2, 0x400n], [3, 0xa00n]),
  ],
  ['the restored data itself', restored, line(4, [1, 0x800n])],
])('pg_rewind is misled about %s', (_what, target, source) => {
  expect(misleadingHistory(target, source)).toMatch(
    /diverged at 0\/400, but pg_rewind would go back only to 0\/[89]00/,
  );
});

test('pg_rewind is misled by two timelines with one number and different beginnings', () => {
  expect(misleadingHistory(line(2, [1, 0x400n]), line(2, [1, 0x900n]))).toContain(
    'two different timelines have the number 2',
  );
});

test.each([
  ['an ascending history', line(1), line(3, [1, 0x400n], [2, 0x900n])],
  ['the same timeline', restored, restored],
  ['the timeline that was never reached', line(2, [1, 0x900n]), restored],
  ['a descendant that forked before both positions', line(4, [1, 0x300n]), restored],
  ['a later failover of the restored cluster', restored, line(4, [1, 0x900n], [2, 0x400n], [3, 0x500n])],
  ['a history that is not known', line(5), restored],
])('pg_rewind is left to decide about %s', (_what, target, source) => {
  expect(misleadingHistory(target, source)).toBeNull();
});
