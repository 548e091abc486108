import { expect, test } from 'vitest';
import { consumerEvidence } from '../../support/verdict/traffic.ts';

/** Each transaction overlaps the next one. */
const rows = [1, 2, 3, 4, 5, 6].map((id) => ({ id, sentAtMs: 10 * id, acknowledgedAtMs: 10 * id + 15 }));

test.for([
  ['never streamed', [], null, false, { firstRow: Infinity }],
  ['streamed but received nothing', [], 25, false, { firstRow: 3 }],
  ['connected late', [2, 6], 100, false, { firstRow: 4 }],
  ['was stopped', [1, 5], 0, true, { firstRow: 1, lastRow: 3 }],
] as const)('the rows due to a consumer that %s', ([, ids, firstStreamedAtMs, isStopped, due]) => {
  const received = new Set<number>(ids);
  expect(consumerEvidence({ slot: 'cdc', rows: received, firstStreamedAtMs, isStopped }, rows)).toEqual({
    slot: 'cdc',
    received,
    ...due,
  });
});
