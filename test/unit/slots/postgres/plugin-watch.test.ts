import { expect, test } from 'vitest';
import type { Connection } from '../../../../src/postgres/connection/client.ts';
import type { Statement } from '../../../../src/postgres/connection/statement.ts';
import { ServerError } from '../../../../src/postgres/port.ts';
import type { LookRow } from '../../../../src/postgres/sql/look.ts';
import type { Ask } from '../../../../src/slots/postgres/actions/required-version.ts';
import { watchPlugins } from '../../../../src/slots/postgres/look/plugin-watch.ts';
import { systemClock } from '../../../support/system-clock.ts';

const row = {
  slots: [{ plugin: 'wal2json' }],
  inRecovery: true,
  privileges: { superuser: true },
} as unknown as LookRow;

test.each([
  ['load', 'XX000', 'broken'],
  ['load', '55000', 'broken'],
  ['load', null, 'broken'],
  ['read', '42501', 'broken'],
  ['load', '40001', 'not checked'],
  ['load', '53200', 'not checked'],
  ['read', null, 'not checked'],
])('if the attempt to %s a plugin fails with %s, it is %s', async (step, state, outcome) => {
  const ask = (() => Promise.resolve([{ plugin: 'wal2json', path: '/lib/wal2json.so', changed: '1' }])) as Ask;
  const run = ({ verb }: Statement<unknown>): Promise<Buffer> =>
    verb.startsWith(step) ? Promise.reject(new ServerError('no', 'refused', state)) : Promise.resolve(Buffer.alloc(0));
  const connect = () => Promise.resolve({ run, close: () => Promise.resolve() } as unknown as Connection);
  const watch = watchPlugins(ask, connect, { clock: systemClock, awaitedMs: 5_000 }, new AbortController().signal);
  const { result, unmade } = await watch(row);
  expect([result?.brokenPlugins?.size ?? 0, unmade.length]).toEqual(outcome === 'broken' ? [1, 0] : [0, 1]);
});
