import { describe, expect, test } from 'vitest';
import { restartOrder, restartWarning } from '../../../src/commands/restart/restart-order.ts';
import { notBackBecause } from '../../../src/commands/restart/restart-sequence.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { aKey, aMember, because, someKeys } from '../../support/turns.ts';

const pending = (changes: Readonly<Record<string, string>>): Partial<Member> => ({
  pendingRestartReason: new Map(Object.entries(changes).map(([name, to]) => [name, { from: '100', to }])),
});
const withBeta = (over: Partial<Member>, modifyIndex = 70): ClusterKeys =>
  someKeys({ members: new Map([['beta', aKey(aMember('beta', over), { session: 'beta', modifyIndex })]]) });

test.each([
  ['in_place', { max_connections: '40' }, 'restart beta, restart alpha'],
  ['rolling', { shared_buffers: '40' }, 'restart beta, switchover alpha'],
  ['rolling', { max_connections: '120' }, 'restart beta, switchover alpha'],
  ['rolling', { max_locks_per_transaction: '64' }, 'restart alpha, restart beta'],
  ['rolling', { max_connections: '40', max_wal_senders: '120' }, 'restart beta, restart alpha, restart beta'],
] as const)('the order of a restart (%s) for %j', (mode, changes, order) => {
  const members = ['alpha', 'beta'].map((name) => ({ name, member: aMember(name, pending(changes)) }));
  expect(
    restartOrder(members, 'alpha', mode)
      .map(({ kind, name }) => `${kind} ${name}`)
      .join(', '),
  ).toBe(order);
});

test('raising a limit on the primary alone causes a warning', () => {
  const keys = withBeta(pending({ max_connections: '120' }));
  const steps = ['beta', 'alpha'].map((name) => ({ kind: 'restart', name }) as const);
  expect(restartWarning(keys, steps.slice(1))).toMatch(/^WAL replay stops on beta/);
  expect(restartWarning(keys, steps)).toBeNull();
});

describe('a restarted standby', () => {
  const verdict = { kind: 'not_ready', reason: because('unprotected') } as const;
  const unready: Partial<Member> = {
    slots: new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: null }]]),
  };

  test.each([
    [null, withBeta({})],
    ['beta is not streaming', withBeta({}, 60)],
    ['beta is not streaming', withBeta({ replicationState: null })],
    ['beta is starting', withBeta({ state: 'starting' })],
    ['slots are not ready on beta: orders', withBeta(unready)],
    ['the agent of beta is not running', someKeys({ members: new Map() })],
  ])('is waited for (%#): %s', (why, now) => {
    expect(notBackBecause('beta', withBeta({}, 60), now)).toBe(why);
  });

  test('need not have a slot that it lacked before', () => {
    expect(notBackBecause('beta', withBeta(unready, 60), withBeta(unready))).toBeNull();
  });
});
