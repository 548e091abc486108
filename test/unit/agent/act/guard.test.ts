import { expect, test } from 'vitest';
import { guardKeeper } from '../../../../src/agent/act/guard.ts';
import type { Guard } from '../../../../src/domain/lead.ts';
import type { Lifeline } from '../../../../src/postgres/managed-port.ts';

const leading: Guard = { kind: 'leader', term: 1, session: 'session', deadlineMs: 1_000 };
const none: Guard = { kind: 'none' };

test.each([leading, none])('after a guard has failed, the guard $kind is sent', async (next) => {
  const sent: Guard[] = [];
  const failure = Promise.reject(new Error('the lifeline is not running'));
  const guard = (one: Guard) => (sent.push(one) === 1 ? failure : Promise.resolve());
  const { keep } = guardKeeper({ guard } as Lifeline);
  keep(leading);
  await expect(failure).rejects.toThrow('not running');
  keep(next);
  keep(next);
  expect(sent).toEqual([leading, next]);
});
