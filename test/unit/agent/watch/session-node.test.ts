import { BehaviorSubject, NEVER } from 'rxjs';
import { expect, test } from 'vitest';
import { keepSession } from '../../../../src/agent/watch/session.ts';
import type { SessionSpec } from '../../../../src/consul/port.ts';
import { VirtualRun } from './virtual.ts';

const node = { name: 'slotkeeper-main-a', address: '10.0.0.1' };
const spec: SessionSpec = {
  name: 'main-a',
  node,
  ttlSeconds: 15,
  lockDelaySeconds: 0,
  behavior: 'delete',
  nodeChecks: [],
  serviceChecks: [],
};

/** `answer`: what Consul says to a node that is to be registered. */
function kept(answer: () => 'registered' | 'denied') {
  const run = new VirtualRun();
  const calls: unknown[] = [];
  const spec$ = new BehaviorSubject(spec);
  const consul = {
    registerNode: (asked: unknown) => {
      calls.push(asked);
      return Promise.resolve(answer());
    },
    createSession: (asked: SessionSpec) => {
      calls.push(asked.node ?? 'that of the Consul agent');
      return Promise.resolve(`s${calls.length}`);
    },
    renewSession: () => Promise.resolve('renewed' as const),
    destroySession: () => Promise.resolve(),
  };
  run.follow(
    keepSession({ consul, clock: run.clock, random: () => 0, renewalsInTtl: () => 3, spec$, suspect$: NEVER }),
  );
  const problems = (): unknown[] => run.all('problem').map(({ problem, present }) => [problem.code, present]);
  return { run, calls, spec$, problems };
}

test('the node of a session is put into the catalogue before it', async () => {
  const { run, calls, problems } = kept(() => 'registered');
  await run.until(1000);
  expect(calls).toEqual([node, node]);
  expect(problems()).toEqual([]);
});

test("one that Consul's ACLs do not allow is a problem until they do, and the session is made without it", async () => {
  let answer: 'registered' | 'denied' = 'denied';
  const { run, calls, spec$, problems } = kept(() => answer);
  await run.until(1000);
  expect(calls).toEqual([node, 'that of the Consul agent']);
  expect(run.all('session').at(-1)?.session).toMatchObject({ kind: 'held', id: 's2' });
  expect(problems()).toEqual([['session_node', true]]);
  answer = 'registered';
  spec$.next({ ...spec, ttlSeconds: 12 });
  await run.until(2000);
  expect(problems().at(-1)).toEqual(['session_node', false]);
});
