import { expect, test } from 'vitest';
import type { Problem } from '../../../src/domain/problem.ts';
import { isSameReason, type Reason } from '../../../src/domain/reason.ts';
import { failureEvents } from '../../../src/report/changes/action-events.ts';
import { problemEvents } from '../../../src/report/changes/problem-events.ts';
import type { View } from '../../../src/turn/view.ts';
import { aFailure, failuresOf } from '../../support/situations.ts';
import { aTurn, aView } from '../../support/turns.ts';

const names = [
  ['pg-1', 'pg-2'],
  ['192.0.2.1', '192.0.2.2'],
  ['DB-1', 'DB-2'],
] as const;
const about = (subject: string, what = `a copy of ${subject}`): Problem => ({
  code: 'foreign_standby',
  severity: 'error',
  subject,
  what,
  fix: null,
});

test.for(names)('reasons about %s and %s differ', ([one, other]) => {
  const reason = (member: string): Reason => ({ code: 'no_physical_slot', member });
  expect(isSameReason(reason(one), reason(other))).toBe(false);
});

test.for(names)('problems of %s and %s appear and end separately', ([one, other]) => {
  const both = problemEvents(new Map(), aTurn('beta', { plan: { problems: [about(one), about(other)] } }));
  expect(both.events).toHaveLength(2);
  const next = problemEvents(both.told, aTurn('beta', { plan: { problems: [about(other, 'in other words')] } }));
  expect(next.events).toMatchObject([{ kind: 'problem_cleared', problem: { subject: one } }]);
});

test.for(names)('a failure that moves from %s to %s is logged again', ([one, other]) => {
  const failing = (name: string, count: number): View =>
    aView('beta', {
      failures: failuresOf([['clone', { ...aFailure(), count, message: `cannot connect to ${name}` }]]),
    });
  const events = failureEvents(new Set(), failing(one, 1), { view: failing(other, 2), plan: { problems: [] } });
  expect(events).toHaveLength(1);
});
