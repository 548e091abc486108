import { describe, expect, test } from 'vitest';
import type { Lsn } from '../../../../src/domain/lsn.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aDisk, aTerm, down, leadConfig, managed, managedKeys, withLead } from '../../../support/lead.ts';
import { actionsOf, kindsOf, later } from '../../../support/situations.ts';
import { aKey, nowMs } from '../../../support/turns.ts';

const switches = [
  { timeline: 1, lsn: 0x3000n, reason: 'x' },
  { timeline: 2, lsn: 0x4000n, reason: 'x' },
];
const entries = switches.map((end) => ({ ...end, timestamp: null, newLeader: 'alpha' }));
const terms = aKey([aTerm({ timeline: 3, from: 0x4000n })]);

test('the leader keeps max_timelines_history entries, and restores the others when the limit is lifted', () => {
  const published = (limit: object, recorded: typeof entries) => {
    const keys = managedKeys({ terms, history: aKey(recorded) });
    const local = { history: { timeline: 3, switches } };
    const view = managed('alpha', { keys, local, look: { timeline: 3 }, config: leadConfig(limit) });
    return actionsOf(later(view, 100), 'publish_history').map(({ history }) => history.map(({ timeline }) => timeline));
  };
  expect(published({ maxTimelinesHistory: 1 }, entries)).toEqual([[2]]);
  expect(published({ maxTimelinesHistory: 1 }, entries.slice(1))).toEqual([]);
  expect(published({}, entries.slice(1))).toEqual([[1, 2]]);
});

describe('a stopped standby on a timeline that the key history no longer lists', () => {
  const stopped = (checkpointLsn: Lsn): View => {
    const disk = aDisk({ state: 'shut down in recovery', checkpointLsn }, { isStandby: true });
    const keys = managedKeys({ terms, history: aKey(entries.slice(1)) });
    return managed('beta', { keys, local: { ...down(disk), look: null } });
  };
  const answered = (view: View, read = switches): View => {
    const line = { timeline: 3, switches: read, isPrimary: true, beganHere: null };
    return withLead(view, { data: { remoteLine: { line, atMs: nowMs - 5_000 } } });
  };
  const stepsOf = (view: View): readonly string[] =>
    kindsOf(view).filter((kind) => ['read_line', 'start_server', 'rewind', 'remove_data'].includes(kind));

  test("waits for the leader's own history", () => {
    expect(stepsOf(stopped(0x2000n))).toEqual(['read_line']);
  });

  test('is started or rewound according to that history', () => {
    expect(stepsOf(answered(stopped(0x2000n)))).toEqual(['start_server']);
    expect(stepsOf(answered(stopped(0x3800n)))).toEqual(['rewind']);
  });

  test('asks again if the answer does not match the key', () => {
    const other = switches.map((end) => ({ ...end, lsn: end.lsn - 0x2000n }));
    expect(stepsOf(answered(stopped(0x2000n), other))).toEqual(['read_line']);
  });
});
