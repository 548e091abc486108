import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freeBytesAt } from '../../../src/postgres/files/free-space.ts';
import { onwardObstacle } from '../../../src/postgres/wal/wal-room.ts';

const gib = 2 ** 30;
const held = { end: 0n, oldest: 0n, keepBytes: null };

test('what is free is known before the folders are there', async () => {
  expect(await freeBytesAt(join(tmpdir(), 'not', 'there', 'yet'))).toBeGreaterThan(0);
});

test('WAL goes on only where the disk has room for it, and some more', () => {
  expect(onwardObstacle(held, BigInt(9 * gib), 10 * gib)).toBeNull();
  expect(onwardObstacle(held, BigInt(9 * gib) + 1n, 10 * gib)).toContain('10 GB are free');
});

test('WAL that has nowhere to go needs no room', () => {
  expect(onwardObstacle({ ...held, end: 5n }, 5n, gib / 2)).toBeNull();
});

test('and where no slot is lost by it', () => {
  expect(onwardObstacle({ ...held, keepBytes: 2 * gib }, BigInt(gib), 10 * gib)).toBeNull();
  const far = BigInt(gib) + 1n;
  expect(onwardObstacle({ ...held, keepBytes: 2 * gib }, far, 10 * gib)).toContain('max_slot_wal_keep_size = 2 GB');
  expect(onwardObstacle({ ...held, keepBytes: 2 * gib, oldest: null }, far, 10 * gib)).toBeNull();
});
