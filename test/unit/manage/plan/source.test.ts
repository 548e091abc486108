import { expect, test } from 'vitest';
import type { Member } from '../../../../src/domain/cluster.ts';
import { leaderSource } from '../../../../src/manage/plan/source.ts';
import { managed, managedKeys, memberKeyOf } from '../../../support/lead.ts';

test.each<[Member['role'], string | undefined]>([
  ['primary', 'alpha'],
  ['replica', undefined],
  ['standby_leader', undefined],
])('outside a standby cluster, the source for a clone or rewind with a leader that is a %s: %s', (role, source) => {
  const keys = managedKeys({ members: new Map([['alpha', memberKeyOf('alpha', { role })]]) });
  expect(leaderSource(managed('beta', { keys }))?.source.member).toBe(source);
});
