import { expect, test } from 'vitest';
import { mostValueBytes } from '../../../src/consul/codec/packed.ts';
import { withJointWrites } from '../../../src/consul/joint-writes.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import type { TxnOperation, TxnResult } from '../../../src/consul/port.ts';

const never = new AbortController().signal;
const write = (key: string, value = ''): readonly TxnOperation[] => [
  { verb: 'check-session', key: 'leader', session: 's' },
  { verb: 'set', key, value },
];

/** Begins the transactions together. Consul refuses each that writes the value `bad`, and does not answer for `lost`. */
async function run(...transactions: readonly (readonly TxnOperation[])[]) {
  const sent: string[] = [];
  const transact = withJointWrites(
    {
      transact: (operations): Promise<TxnResult> => {
        const sets = operations.filter((operation) => operation.verb === 'set');
        sent.push(sets.map(({ key }) => key).join('+'));
        if (sets.some(({ value }) => value === 'lost')) return Promise.reject(new Error('no answer'));
        const isRefused = sets.some(({ value }) => value === 'bad');
        return Promise.resolve(isRefused ? { kind: 'refused', why: '', dead: false } : { kind: 'done', entries: [] });
      },
    },
    { ...scopeKeys('', 'shop'), status: 'status', sync: 'sync' },
  );
  const results = await Promise.allSettled(transactions.map((operations) => transact(operations, never)));
  return { sent, results: results.map((result) => (result.status === 'fulfilled' ? result.value.kind : 'unknown')) };
}

test('writes of status and sync share a transaction, and others do not wait for it', async () => {
  expect(await run(write('status'), write('sync'), write('history'))).toEqual({
    sent: ['history', 'status+sync'],
    results: ['done', 'done', 'done'],
  });
});

test('a refusal of one does not refuse the other', async () => {
  expect(await run(write('status'), write('sync', 'bad'))).toEqual({
    sent: ['status+sync', 'status', 'sync'],
    results: ['done', 'refused'],
  });
});

test('nothing is sent again if the result is unknown', async () => {
  expect(await run(write('status', 'lost'), write('sync'))).toEqual({
    sent: ['status+sync'],
    results: ['unknown', 'unknown'],
  });
});

test('writes of one key, or too large for one transaction, stay apart', async () => {
  expect((await run(write('sync'), write('sync'))).sent).toEqual(['sync', 'sync']);
  expect((await run(write('status', 'x'.repeat(mostValueBytes)), write('sync', 'x'))).sent).toEqual(['status', 'sync']);
});
