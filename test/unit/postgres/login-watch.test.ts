import { expect, test } from 'vitest';
import type { Clock } from '../../../src/base/clock.ts';
import { unfitBecause } from '../../../src/plan/lead/fitness.ts';
import type { Connection } from '../../../src/postgres/connection/client.ts';
import { watchLogins } from '../../../src/postgres/look/login-watch.ts';
import { ServerError } from '../../../src/postgres/port.ts';
import { managed, vacantKeys } from '../../support/lead.ts';
import { aPrimaryLook } from '../../support/turns.ts';

/** Polls once a second for 150 seconds. Resolves to the seconds at which a refusal appears or disappears. */
async function changes(errorAt: (second: number) => string | null, reloadAt = Infinity): Promise<readonly number[]> {
  let second = 0;
  const watch = watchLogins({ monotonicMs: () => second * 1_000 } as Clock, () => {
    const sqlstate = errorAt(second);
    if (sqlstate !== null) return Promise.reject(new ServerError('no', 'refused', sqlstate));
    return Promise.resolve({ close: () => Promise.resolve() } as Connection);
  });
  const found: number[] = [];
  for (; second < 150; second += 1) {
    const look = watch.annotate(aPrimaryLook({ configReadAtWallMs: second < reloadAt ? 1 : 2 }));
    if ((look.refusesNewLogins !== undefined) !== (found.length % 2 === 1)) found.push(second);
    await new Promise(setImmediate);
  }
  return found;
}

test('a changed password is noticed within a minute, and its correction at once', async () => {
  expect(await changes((second) => (second > 5 && second < 100 ? '28P01' : null))).toEqual([65, 101]);
});

test('a changed pg_hba.conf is noticed after the reload', async () => {
  expect(await changes((second) => (second < 10 ? null : '28000'), 10)).toEqual([13]);
  expect(await changes(() => '28000', 0)).toEqual([5]);
});

test('neither one refusal nor a lack of connections counts', async () => {
  expect(await changes((second) => (second === 62 ? '28P01' : null))).toEqual([]);
  expect(await changes(() => '53300')).toEqual([]);
});

test('a refusal stands until a login succeeds', async () => {
  expect(await changes((second) => (second < 70 ? '28P01' : second < 100 ? '53300' : null))).toEqual([5, 101]);
});

test('a standby that refuses new logins is not promoted', () => {
  const standby = (look: object) => managed('beta', { keys: vacantKeys(), look });
  expect(unfitBecause(standby({}))).toBeNull();
  expect(unfitBecause(standby({ refusesNewLogins: 'no entry' }))).toMatchObject({ as: 'locked_out' });
});
