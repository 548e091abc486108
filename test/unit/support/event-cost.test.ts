import { expect, test } from 'vitest';
import type { Consumer } from '../../demo/consumer.ts';
import type { Writer } from '../../demo/writer.ts';
import { countEvent } from '../../support/event-cost.ts';

const what = { event: 'switchover', postgres: '15', method: 'file_copy' };

/** Rows 1 to 3 are acknowledged, and the consumer has the first. */
function traffic(patienceMs?: number) {
  const acknowledged = new Map([1, 2, 3].map((row) => [row, row]));
  const rows = new Set([1]);
  const consumer = { rows, duplicated: 0, arrivedAtMs: (row: number) => (rows.has(row) ? row : null) };
  const count = countEvent({ acknowledged } as unknown as Writer, consumer as unknown as Consumer, patienceMs);
  return { acknowledged, rows, count };
}

test('rows in transit are awaited, and rows acknowledged later are not counted', async ({ task }) => {
  const { acknowledged, rows, count } = traffic();
  const cost = count.end(task, what);
  acknowledged.set(4, 4);
  rows.add(2).add(3);
  expect(await cost).toMatchObject({ acknowledged: 3, missing: 0 });
});

test('a row that does not arrive is missing, unless the data lacks it too', async ({ task }) => {
  const { count } = traffic(0);
  expect(await count.end(task, what)).toMatchObject({ acknowledged: 3, missing: 2 });
  expect(await count.end(task, what, new Set([3]))).toMatchObject({ acknowledged: 2, missing: 1 });
});
