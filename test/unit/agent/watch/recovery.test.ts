import { NEVER } from 'rxjs';
import { beforeEach, expect, test } from 'vitest';
import { watchPrefix } from '../../../../src/agent/watch/prefix.ts';
import { watchRecovery } from '../../../../src/agent/watch/recovery.ts';
import { ConsulError, type ConsulPort } from '../../../../src/consul/port.ts';
import { keys } from '../../consul/entries.ts';
import { untilAborted, VirtualRun } from './virtual.ts';

let run: VirtualRun;
let indexes: number[];
let readMs: number;
let renew: (ms: number, result: 'renewed' | 'fails') => Promise<void>;

// This Consul never answers a blocking query, as if it had forwarded it to a server that is off.
beforeEach(async () => {
  run = new VirtualRun();
  indexes = [];
  readMs = 0;
  let answer: Promise<'renewed'>;
  const port: Pick<ConsulPort, 'readPrefix' | 'renewSession'> = {
    renewSession: () => answer,
    readPrefix: async (_, { index, signal }) => {
      indexes.push(index);
      await (index === 0 ? run.at(run.time.nowMs() + readMs) : untilAborted(signal));
      return { index: 7, entries: [] };
    },
  };
  const { consul, recovered$ } = watchRecovery(port as ConsulPort, run.clock);
  renew = async (ms, result) => {
    const endMs = run.time.nowMs() + ms;
    answer = run
      .at(endMs)
      .then(() => (result === 'fails' ? Promise.reject(new ConsulError('no leader', 500)) : result));
    consul.renewSession('id', new AbortController().signal).catch(() => undefined);
    await run.until(endMs + 50);
  };
  run.follow(
    watchPrefix({
      ...{ consul, keys, recovered$, doubt$: NEVER, waitMs: 10_000, overdueMs: 1_000 },
      ...{ clock: run.clock, random: () => 0, decodeConfig: () => ({ config: null, problems: [] }) },
    }),
  );
  await run.until(50);
});

test('the first answer after a failed request restarts the blocking query, once', async () => {
  await renew(10, 'renewed');
  await renew(10, 'fails');
  expect(indexes).toEqual([0, 7]);
  await renew(10, 'renewed');
  await renew(10, 'renewed');
  expect(indexes).toEqual([0, 7, 0, 7]);
});

test('a slow answer restarts it', async () => {
  await renew(1_500, 'renewed');
  expect(indexes).toEqual([0, 7, 0, 7]);
});

test('the keys are still read when every answer is slow', async () => {
  readMs = 4_000;
  for (let count = 0; count < 4; count++) await renew(1_500, 'renewed');
  expect(run.kinds()).toEqual(['keys', 'consul_contact']);
});

test('an overdue query is restarted without reporting trouble', async () => {
  await run.until(11_000);
  expect(indexes).toEqual([0, 7]);
  await run.until(12_000);
  expect(indexes).toEqual([0, 7, 0, 7]);
  expect(run.kinds()).toEqual(['keys', 'consul_contact']);
});
