import { expect, test } from 'vitest';
import { voucherReader } from '../../../../src/manage/watch/heartbeat.ts';

/** Polls once a second. Each poll maps connections to whether they have vouched. */
async function times(...polls: readonly Record<string, boolean>[]): Promise<readonly (number | null)[]> {
  const found: (number | null)[] = [];
  const connections = () =>
    Promise.resolve(
      Object.entries(polls[found.length]!).map(([id, hasVouched]) => ({ id, signature: id, hasVouched })),
    );
  const read = voucherReader({ connections }, { monotonicMs: () => found.length * 1_000 });
  while (found.length < polls.length) {
    const [event] = await read(new AbortController().signal);
    found.push(event?.kind === 'voucher' ? event.fromMs : null);
  }
  return found;
}

test('a voucher counts once, from the last poll before its login', async () => {
  expect(await times({}, {}, { a: false }, { a: false }, { a: true }, { a: true })).toEqual([
    null,
    null,
    null,
    null,
    1_000,
    null,
  ]);
});

test('a connection of unknown age is no voucher', async () => {
  expect(await times({ a: true }, { a: true }, { a: true, b: true })).toEqual([null, null, 1_000]);
});

test('each witness has its own voucher', async () => {
  const polls = [[], ['a', 'b'].map((id) => ({ id, signature: `session ${id}`, hasVouched: true }))];
  const read = voucherReader({ connections: () => Promise.resolve(polls.shift()!) }, { monotonicMs: () => 5 });
  await read(new AbortController().signal);
  expect(await read(new AbortController().signal)).toEqual([
    { kind: 'voucher', signature: 'session a', fromMs: 5 },
    { kind: 'voucher', signature: 'session b', fromMs: 5 },
  ]);
});
