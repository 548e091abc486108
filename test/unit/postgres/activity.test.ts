import { expect, test } from 'vitest';
import { hasWorked, type ProcessSample } from '../../../src/postgres/monitor/activity.ts';

const asleep: ProcessSample = { kind: 'other', state: 'S', cpuTicks: 0, sleeps: 0, readBytes: 0, writtenBytes: 0 };

test.each<[string, boolean, Partial<ProcessSample>, Partial<ProcessSample>]>([
  ['a background process that only wakes up', false, {}, { sleeps: 10, cpuTicks: 1, readBytes: 128 }],
  ['a process in one endless write', false, { state: 'D' }, {}],
  ['a suspended recovery', false, { kind: 'recovery', state: 'T' }, {}],
  ['a recovery that syncs files', true, { kind: 'recovery' }, { sleeps: 1 }],
  ['a backend on a slow disk', true, { state: 'D' }, { sleeps: 1 }],
  ['a backend that gets no CPU', true, { state: 'R' }, {}],
  ['a backend that commits', true, {}, { writtenBytes: 8_192 }],
  ['a backend that waits for a lock', true, { kind: 'waiter' }, {}],
])('%s is a sign of work: %s', (_name, expected, always, later) => {
  const before = { ...asleep, ...always };
  expect(hasWorked(new Map([[7, before]]), new Map([[7, { ...before, ...later }]]))).toBe(expected);
});
