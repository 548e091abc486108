import { lastValueFrom, of, takeUntil, timer, toArray } from 'rxjs';
import { expect, test } from 'vitest';
import { askFormerServer } from '../../../../src/manage/watch/former-server.ts';
import { ServerError } from '../../../../src/postgres/port.ts';
import { joined, managed, membersKey, term, vacantKeys } from '../../../support/lead.ts';
import { nowMs, systemIdentifier } from '../../../support/turns.ts';
import { VirtualRun } from '../../agent/watch/virtual.ts';

const failures = {
  stopping: new ServerError('the database system is shutting down', 'other', '57P03'),
  full: new ServerError('too many clients', 'other', '53300'),
  closed: new ServerError('connection refused', 'not_running', null),
  silent: new Error('no answer'),
};

/** The roles that a standby derives from one reply a second. */
async function rolesAfter(...replies: readonly ('primary' | keyof typeof failures)[]): Promise<readonly boolean[]> {
  const run = new VirtualRun();
  const view = managed('beta', {
    keys: vacantKeys({ members: membersKey('beta') }),
    lead: joined({ vacant: { sinceMs: nowMs, after: term } }),
  });
  const left = [...replies];
  const primaryAt = () => {
    const reply = left.shift()!;
    return reply === 'primary' ? Promise.resolve(systemIdentifier) : Promise.reject(failures[reply]);
  };
  const events$ = askFormerServer(of(view), { witness: { primaryAt }, clock: run.clock });
  const endMs = replies.length * 1_000 - 500;
  const events = lastValueFrom(events$.pipe(takeUntil(timer(endMs, run.clock.scheduler)), toArray()), {
    defaultValue: [],
  });
  await run.until(endMs);
  return (await events).map((event) => event.kind === 'former_role' && event.isPrimary);
}

test('a primary that rejects logins counts as one until its port is closed', async () => {
  expect(await rolesAfter('primary', 'full', 'stopping', 'closed', 'stopping')).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

test('silence does not renew the answer, and a rejection alone shows no primary', async () => {
  expect(await rolesAfter('stopping', 'primary', 'silent')).toEqual([false, true]);
});
