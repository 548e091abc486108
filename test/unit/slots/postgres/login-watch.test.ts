import { expect, test } from 'vitest';
import type { Clock } from '../../../../src/base/clock.ts';
import type { Connection } from '../../../../src/postgres/connection/client.ts';
import { LoginError, ServerError } from '../../../../src/postgres/port.ts';
import { watchLogins } from '../../../../src/slots/postgres/look/login-watch.ts';
import { aPrimaryLook } from '../../../support/turns.ts';

/** Polls once a second for 150 seconds. Resolves to the seconds at which a refusal appears or disappears. */
async function changes(errorAt: (second: number) => string | null, reloadAt = Infinity): Promise<readonly number[]> {
  let second = 0;
  const watch = watchLogins({ monotonicMs: () => second * 1_000 } as Clock, () => {
    const sqlstate = errorAt(second);
    if (sqlstate !== null)
      return Promise.reject(
        new LoginError(new ServerError('no', sqlstate === '57014' ? 'timeout' : 'refused', sqlstate)),
      );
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

test('neither one refusal nor a timeout counts', async () => {
  expect(await changes((second) => (second === 62 ? '28P01' : null))).toEqual([]);
  expect(await changes(() => '57014')).toEqual([]);
});

test('a refusal stands until a login succeeds', async () => {
  expect(await changes((second) => (second < 70 ? '28P01' : second < 100 ? '57014' : null))).toEqual([5, 101]);
});

test('a lasting lack of connections counts', async () => {
  expect(await changes(() => '53300')).toEqual([5]);
});
