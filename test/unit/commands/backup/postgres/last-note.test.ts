import { describe, expect, it } from 'vitest';
import { lastNote } from '../../../../../src/commands/backup/postgres/last-note.ts';
import type { Lsn } from '../../../../../src/domain/lsn.ts';
import { crc32c } from '../../../../../src/postgres/files/crc32c.ts';
import { restorePointNames } from '../../../../../src/slots/postgres/backup/restore-points.ts';
import { encodeSlotBackup, type SlotBackup } from '../../../../../src/slots/postgres/backup/slot-backup.ts';
import { aPage, major, segmentBytes } from '../../../postgres/wal-bytes.ts';

const mib = 1n << 20n;
const noteAt = (lsn: Lsn, names: readonly string[], inWal = true): SlotBackup => {
  const lost = names.map((name) => ({ name, position: 1n, why: 'for the test' }));
  return { systemIdentifier: '7', major, lsn, inWal, slots: [], lost };
};

/** A record of 98 bytes, and what fills it up to the next one. */
function restorePoint(name: string): Buffer {
  const record = Buffer.alloc(104);
  record.writeUInt32LE(98, 0);
  record.writeUInt8(0x70, 16);
  record.set([255, 72], 24);
  record.write(name, 34, 'latin1');
  record.writeUInt32LE(crc32c(Buffer.concat([record.subarray(24, 98), record.subarray(0, 20)])), 20);
  return record;
}

/** WAL that ends at `end`, with notes at the beginning of the files in which they are; nothing is left of what is before `since`. */
function walWith(end: Lsn, notes: readonly SlotBackup[], since = 0n) {
  const read = (start: Lsn): Promise<Buffer | null> => {
    if (start < since) return Promise.resolve(null);
    const names = notes
      .filter(({ lsn }) => lsn >= start && lsn < start + BigInt(segmentBytes))
      .flatMap((note) => restorePointNames(encodeSlotBackup(note), Number(note.lsn)));
    const page = aPage(40, Buffer.concat(names.map(restorePoint)), { at: start });
    return Promise.resolve(Buffer.concat([page.bytes, Buffer.alloc(segmentBytes - page.bytes.length)]));
  };
  return { end, segmentBytes, read };
}
const namesIn = (found: Awaited<ReturnType<typeof lastNote>>) => found?.note.lost.map(({ name }) => name);

describe('which slots there were', () => {
  it('is in the WAL before a backup, where a standby has an old file or none', async () => {
    const wal = walWith(1_000n * mib, [noteAt(700n * mib, ['orders'])]);
    for (const old of [null, noteAt(100n * mib, [])]) {
      const found = await lastNote(wal, 999n * mib, old, major);
      expect(namesIn(found)).toEqual(['orders']);
      expect(found?.isCurrent).toBe(true);
    }
  });

  it('is in a newer file of the backup, too', async () => {
    const wal = walWith(100n * mib, [noteAt(10n * mib, ['orders'])]);
    expect(namesIn(await lastNote(wal, 90n * mib, noteAt(80n * mib, ['new', 'orders']), major))).toEqual([
      'new',
      'orders',
    ]);
  });

  it.each([
    ['an agent that writes no WAL', walWith(100n * mib, []), noteAt(80n * mib, ['orders'], false)],
    ['an agent that has stopped', walWith(2_000n * mib, []), noteAt(80n * mib, ['orders'])],
    ['WAL that is gone', walWith(100n * mib, [], 90n * mib), noteAt(80n * mib, ['orders'])],
  ])('is not known to the end because of %s', async (_, wal, file) => {
    const found = await lastNote(wal, 85n * mib, file, major);
    expect(namesIn(found)).toEqual(['orders']);
    expect(found?.isCurrent).toBe(false);
  });
});
