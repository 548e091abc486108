import { expect, test } from 'vitest';
import { withPeriodicCheck } from '../../../src/postgres/wal/wal-source.ts';
import { readMappings } from '../../../src/slots/postgres/mappings/read-mappings.ts';

test('a long read of WAL ends with the error of its periodic check', async () => {
  let nowMs = 0;
  const source = { segmentBytes: 2 ** 24, read: () => Promise.resolve(Buffer.from('wal')) };
  const wal = withPeriodicCheck(source, { monotonicMs: () => nowMs }, () => Promise.reject(new Error('no primary')));
  nowMs = 1_999;
  expect(await wal.read(0n, 3)).toEqual(Buffer.from('wal'));
  nowMs = 2_000;
  await expect(readMappings(wal, [0x1000n], 0x2000n)).rejects.toThrow('no primary');
});
