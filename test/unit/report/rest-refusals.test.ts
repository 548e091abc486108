import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { AgentEvent } from '../../../src/report/event/event.ts';
import { mostEachMinute, withFewRefusals } from '../../../src/report/rest/refusals.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const refused: AgentEvent = { kind: 'rest_access_refused', method: 'PATCH', path: '/config', client: '10.0.0.9' };
const done: AgentEvent = { kind: 'command_answered', method: 'POST', path: '/restart', client: null, status: 200 };

test('thousands of refused requests are a few lines of the log and a number', () => {
  const told: AgentEvent[] = [];
  const report = withFewRefusals((event) => told.push(event));
  for (let i = 0; i < 5_000; i += 1) report(refused);
  report({ ...done, status: 400 });
  report(done);
  expect(told).toEqual([...Array.from({ length: mostEachMinute }, () => refused), done]);
  vi.advanceTimersByTime(60_000);
  expect(told.at(-1)).toEqual({ kind: 'rest_refusals_unsaid', count: 5_001 - mostEachMinute });
  report(refused);
  expect(told.at(-1)).toEqual(refused);
  vi.advanceTimersByTime(600_000);
  expect(told.at(-1)).toEqual(refused);
});
