import { describe, expect, it } from 'vitest';
import { backupNeeds, needLines, olderOf } from '../../../src/commands/backup/backup-info.ts';
import { type ClusterKeys, type LogicalSlotReport, noKeys } from '../../../src/domain/cluster.ts';
import { key, keys, megabyte, plain } from './some-cluster.ts';

function withSlots(starts: Readonly<Record<string, bigint | null>>, more: { walSegmentBytes?: number } = {}) {
  const status = keys.status!.value!;
  const logical = Object.entries(starts).map(([name, restartLsn]): [string, LogicalSlotReport] => [
    name,
    {
      ...{ database: 'shop', plugin: 'pgoutput', twoPhase: false, failover: false, catalogXmin: 700, incarnation: 1n },
      ...{ made: true, restartLsn, invalidation: restartLsn === null ? 'wal_removed' : null },
    },
  ]);
  const extras = { ...status.extras!, timeline: 3, logical: new Map(logical), ...more };
  const ended = (timeline: number, lsn: bigint) =>
    ({ timeline, lsn, reason: '', timestamp: null, newLeader: null }) as const;
  return {
    ...keys,
    status: key({ ...status, optime: 200n * megabyte, extras }),
    history: key([ended(1, 50n * megabyte), ended(2, 100n * megabyte)]),
  } satisfies ClusterKeys;
}

describe('backup-info', () => {
  it('names the WAL file that each slot starts in, by the timeline that wrote it, and the oldest', () => {
    const needs = backupNeeds(withSlots({ orders: 33n * megabyte, bills: 90n * megabyte, audit: 199n * megabyte }))!;
    expect(needs.slots.map(({ slot, wal_file }) => [slot, wal_file])).toEqual([
      ['audit', '00000003000000000000000C'],
      ['bills', '000000020000000000000005'],
      ['orders', '000000010000000000000002'],
    ]);
    expect(needs.oldest).toMatchObject({ slot: 'orders', wal_bytes: Number(167n * megabyte) });
    expect(needLines(needs, 'no such file', plain).slice(-2)).toEqual([
      ' A backup that begins now needs WAL from 000000010000000000000002 on, for orders.',
      ' ! That file could not be fetched from the archive: no such file. After a restore, orders would be lost.',
    ]);
  });

  it('goes by how large WAL files are', () => {
    const needs = backupNeeds(withSlots({ orders: 130n * megabyte }, { walSegmentBytes: Number(64n * megabyte) }));
    expect(needs?.oldest?.wal_file).toBe('000000030000000000000002');
  });

  it('keeps from the file that is given, or from an older one that a slot needs, whatever their timelines', () => {
    const needs = backupNeeds(withSlots({ orders: 33n * megabyte }))!;
    expect(olderOf('000000030000000000000008', needs)).toBe('000000010000000000000002');
    expect(olderOf('000000030000000000000008.00000028.backup', needs)).toBe('000000010000000000000002');
    expect(olderOf('000000030000000000000001.00000028.backup', needs)).toBe('000000030000000000000001.00000028.backup');
    expect(olderOf('000000030000000000000008', backupNeeds(withSlots({}))!)).toBe('000000030000000000000008');
  });

  it('leaves out a slot that is lost, and says so', () => {
    const needs = backupNeeds(withSlots({ orders: null }))!;
    expect(needs.oldest).toBeNull();
    expect(needLines(needs, null, plain)).toContain('orders is already lost.');
  });

  it('does not take "nobody has said" for "none"', () => {
    expect(backupNeeds(noKeys)).toBeNull();
  });

  it('does not ask the archive for a file that is still being written', () => {
    expect(backupNeeds(withSlots({ orders: 199n * megabyte }))?.oldest_is_complete).toBe(false);
    expect(backupNeeds(withSlots({ orders: 190n * megabyte }))?.oldest_is_complete).toBe(true);
  });
});
