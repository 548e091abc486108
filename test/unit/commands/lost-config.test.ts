import { expect, test } from 'vitest';
import { presentConfig } from '../../../src/commands/config/edit-config.ts';
import { type ClusterKeys, isLed, type Member } from '../../../src/domain/cluster.ts';
import { aKey, aMember, sessionOf, someKeys } from '../../support/turns.ts';

const access = { scope: 'shop' } as Parameters<typeof presentConfig>[0]['access'];
const withMember = (over: Partial<Member>): ClusterKeys =>
  someKeys({ config: null, members: new Map([['beta', aKey(aMember('beta', over), { session: sessionOf('beta') })]]) });
const { extras } = aMember('beta');

test.each([
  ['a Patroni', withMember({ extras: null }), true],
  ['an agent that could lead', withMember({ extras: { ...extras!, candidacy: { unfit: null } } }), true],
  ['agents that are gone', someKeys({ members: new Map(), terms: aKey([]) }), true],
  ['an agent that observes', withMember({}), false],
])('whether the cluster had a configuration is known from who leads it: %s', (_what, keys, isOne) => {
  expect(isLed(keys)).toBe(isOne);
});

test('a configuration that Consul has lost is not changed in parts: they would become the whole', () => {
  expect(() => presentConfig({ config: null, isConfigLost: true, access })).toThrow('--replace FILE');
  expect(presentConfig({ config: null, isConfigLost: false, access })).toEqual({});
});
