import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { walFileName } from '../../../src/postgres/files/data-directory.ts';
import { writtenEnd } from '../../../src/postgres/wal/written-end.ts';

const [segmentBytes, pageBytes] = [2 ** 20, 8_192];

/** A recycled file, of which the first `used` bytes were written again. */
function segment(start: bigint, used: number): Buffer {
  const bytes = Buffer.alloc(segmentBytes, 1).fill(0, used, Math.ceil(used / pageBytes) * pageBytes);
  for (let at = 0; at < segmentBytes; at += pageBytes)
    bytes.writeBigUInt64LE(BigInt(at) + (at < used ? start : 0n), at + 8);
  bytes.writeUInt32LE(pageBytes, 36);
  return bytes;
}

test.each([96, 5 * pageBytes + 200, segmentBytes])(
  'finds the end of WAL after %d bytes among recycled files',
  async (used) => {
    const folder = await mkdtemp(join(tmpdir(), 'written-end-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    for (const [start, bytes] of [
      [0x30_0000n, used],
      [0x40_0000n, 0],
    ] as const)
      await writeFile(join(folder, walFileName(2, start, segmentBytes)), segment(start, bytes));
    expect(await writtenEnd(folder, 2)).toBe(0x30_0000n + BigInt(used));
    expect(await writtenEnd(folder, 1)).toBeNull();
  },
);
