import { expect, test } from 'vitest';
import { endOfTimeline } from '../../../src/domain/timeline-end.ts';

const switches = [
  { timeline: 1, lsn: 100n },
  { timeline: 2, lsn: 900n },
  { timeline: 4, lsn: 400n },
  { timeline: 5, lsn: 950n },
];

test('a timeline ends at its own entry, or at a lower position of a later entry', () => {
  expect([1, 2, 4, 5].map((timeline) => endOfTimeline(switches, timeline))).toEqual([100n, 400n, 400n, 950n]);
});

test('a timeline that is not listed has no known end', () => {
  expect([3, 6].map((timeline) => endOfTimeline(switches, timeline))).toEqual([null, null]);
});
