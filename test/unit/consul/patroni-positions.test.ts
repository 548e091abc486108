import { expect, test } from 'vitest';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys, sameContent } from '../../../src/consul/codec.ts';
import { encodeStatus } from '../../../src/consul/codec/status.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import { someKeys } from '../../support/turns.ts';

const names = scopeKeys('service', 'demo', 'beside_patroni');
const own = someKeys().status!.value!;
const term = own.extras!.term;
const published = Number(own.slots.get('orders'));

/** The agent last published at `term + 10`. The other indexes are relative to its term. */
function decoded({ orders = published + 8, writtenAt = 20, electedAt = -1 }) {
  const entry = (key: string, value: string, at: number) => ({
    key,
    value,
    createIndex: 1,
    modifyIndex: term + at,
    session: null,
  });
  const entries = [
    entry(names.status, encodeStatus(own), 10),
    entry('service/demo/leader', 'alpha', electedAt),
    entry('service/demo/status', JSON.stringify({ optime: 1, slots: { orders, other: 99 } }), writtenAt),
  ];
  return decodeKeys(names, { index: 1, entries }, decodeDynamicConfig);
}

test("a position of Patroni's that is past the agent's is news", () => {
  expect(decoded({}).keys.patroniPositions).toEqual(new Map([['orders', BigInt(published + 8)]]));
  const before = decoded({ orders: published });
  expect(sameContent(before, { ...decoded({}), parts: before.parts })).toBe(false);
});

test('it still counts after an election, in which the winner advances its copy to it', () => {
  expect(decoded({ electedAt: 25 }).keys.patroniPositions?.has('orders')).toBe(true);
});

test.for([
  ['is not further', { orders: published }],
  ["is from before the agent's term", { writtenAt: -1 }],
  ["may be that of an election's winner", { electedAt: 15 }],
  ["may be the winner's, whose hook has rewritten the agent's status", { electedAt: 5 }],
] as const)('it does not count if it %s', ([, over]) => {
  expect(decoded(over).keys.patroniPositions).toBeUndefined();
});
