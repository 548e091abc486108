import { expect, test } from 'vitest';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys, sameContent } from '../../../src/consul/codec.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import { hasPatroni } from '../../../src/domain/cluster.ts';
import { decoded, entry } from './entries.ts';

const addresses = { conn_url: 'postgres://10.0.0.9:5432/postgres', api_url: 'http://10.0.0.9:8008/patroni' };
const patroni = { ...addresses, state: 'running', role: 'replica', version: '4.1.4', timeline: 1 };

test.each<[string, unknown, string | null, boolean]>([
  ['a Patroni', patroni, 's', true],
  ['one that is gone', patroni, null, false],
  ['a member of ours', { ...patroni, slotkeeper: {} }, 's', false],
  ['a document that somebody else wrote over ours', { optime: 'x', slots: [1], conn_url: 5 }, 's', false],
  ['one without addresses', { state: 'running', role: 'replica', version: '4.1.4' }, 's', false],
])('tells whether a Patroni runs: %s', (_what, document, session, isOne) => {
  expect(hasPatroni(decoded(entry('members/node9', JSON.stringify(document), { session })))).toBe(isOne);
});

function besideVersions(...versions: readonly (string | undefined)[]) {
  const entries = versions.map((version, at) =>
    entry(`members/node${at}`, JSON.stringify({ ...patroni, version }), { session: 's' }),
  );
  return decodeKeys(scopeKeys('service', 'main', 'beside_patroni'), { index: 9, entries }, decodeDynamicConfig);
}

test.each([
  [['4.1.6', '3.3.0'], 4],
  [['4.1.6', '5.0.0'], 5],
  [['4.1.6', undefined], undefined],
  [[], undefined],
])('the newest Patroni among %j is %s', (versions, major) => {
  expect(besideVersions(...versions).keys.newestPatroni).toBe(major);
});

test('an upgrade of Patroni is a change of the keys', () => {
  expect(sameContent(besideVersions('4.1.6'), besideVersions('5.0.0'))).toBe(false);
});
