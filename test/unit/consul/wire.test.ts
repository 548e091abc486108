import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { prefixRead, txnOperation } from '../../../src/consul/wire.ts';

test('the origin of a written-back value does not pass to an edit that keeps the flags', () => {
  const operation = txnOperation({ verb: 'cas', key: 'config', value: '{"ttl":30}', index: 9, origin: 7 }, {});
  const { Flags } = (operation as unknown as { KV: { Flags: number } }).KV;
  const response = { statusCode: 200, headers: { 'x-consul-index': '10' } } as unknown as IncomingMessage;
  const originOf = (Value: string, flags: number) =>
    prefixRead([response, [{ Key: 'config', Value, CreateIndex: 1, ModifyIndex: 10, Flags: flags }]]).entries[0]
      ?.origin;
  expect(originOf('{"ttl":30}', Flags)).toBe(7);
  expect(originOf('{"ttl":60}', Flags)).toBeUndefined();
  expect(originOf('{"ttl":30}', 42)).toBeUndefined();
});
