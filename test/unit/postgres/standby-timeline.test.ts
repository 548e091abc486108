import { expect, test } from 'vitest';
import { ServerError } from '../../../src/postgres/port.ts';
import type { LookRow } from '../../../src/postgres/sql/look.ts';
import { standbyTimeline } from '../../../src/postgres/wal/standby-timeline.ts';

test('only a timeline from the control file is marked as possibly stale', async () => {
  const timelineOf = standbyTimeline({
    replicationConnection: () => Promise.reject(new ServerError('rejected', 'refused', '28P01')),
    ask: ({ read }) => Promise.resolve(read([{ timeline: 5 }])),
  });
  const { signal } = new AbortController();
  const streaming = { receiver: { status: 'streaming', receivedTimeline: 6 } } as LookRow;
  expect(await timelineOf(streaming, signal)).toEqual({ timeline: 6 });
  expect(await timelineOf({ ...streaming, receiver: null }, signal)).toEqual({ timeline: 5, timelineMayBeStale: true });
});
