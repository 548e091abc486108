import { lastValueFrom, of, takeUntil, timer, toArray } from 'rxjs';
import { expect, test } from 'vitest';
import { withFormerRole } from '../../../../src/manage/view/vacancy.ts';
import { askFormerServer } from '../../../../src/manage/watch/former-server.ts';
import { ServerError } from '../../../../src/postgres/port.ts';
import { joined, managed, membersKey, term, vacantKeys } from '../../../support/lead.ts';
import { nowMs, systemIdentifier } from '../../../support/turns.ts';
import { VirtualRun } from '../../agent/watch/virtual.ts';

const failures = {
  stopping: new ServerError('the database system is shutting down', 'other', '57P03'),
  full: new ServerError('too many clients', 'other', '53300'),
  starting: new ServerError('the database system is starting up', 'starting', '57P03'),
  password: new ServerError('password authentication failed', 'refused', '28P01'),
  closed: new ServerError('connection refused', 'not_running', null),
  silent: new Error('no answer'),
};

/** The roles that a standby derives from one reply a second. */
async function rolesAfter(...replies: readonly ('primary' | keyof typeof failures)[]): Promise<readonly boolean[]> {
  const run = new VirtualRun();
  let view = managed('beta', {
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
  return (await events).map((event) => {
    if (event.kind === 'former_role') view = withFormerRole(view, event.isPrimary);
    return view.memory.lead.vacant?.formerPrimaryAtMs != null;
  });
}

test('a primary that rejects logins counts as one until its port is closed', async () => {
  expect(await rolesAfter('primary', 'password', 'closed', 'starting')).toEqual([true, true, false, false]);
});

test.each(['stopping', 'full'] as const)('a server that is %s counts as a primary at once', async (reply) => {
  expect(await rolesAfter(reply, 'closed')).toEqual([true, false]);
});

test('silence does not renew the answer, and a recovery or a refused login alone shows no primary', async () => {
  expect(await rolesAfter('starting', 'password', 'primary', 'silent')).toEqual([false, false, true]);
});
