import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { formatLsn } from '../../../../src/domain/lsn.ts';
import { storedFiles } from '../../../../src/domain/stored-files.ts';
import { crc32c } from '../../../../src/postgres/files/crc32c.ts';
import { dataDirectory, snapshotPath } from '../../../../src/postgres/files/data-directory.ts';
import { parseSlotFile } from '../../../../src/postgres/files/slot-file.ts';
import type { LookRow, SlotRow } from '../../../../src/postgres/sql/look.ts';
import { lastText } from '../../../../src/slots/postgres/backup/restore-points.ts';
import { decodeSlotBackup } from '../../../../src/slots/postgres/backup/slot-backup.ts';
import { createSlotKeeper, type SlotKeeper } from '../../../../src/slots/postgres/backup/slot-keeper.ts';
import { systemClock } from '../../../support/system-clock.ts';
import { realSlotFiles, realSnapshot } from '../../postgres/real-files.ts';

const slot = (name: string, over: Partial<SlotRow> = {}) =>
  ({
    name,
    type: 'logical',
    temporary: false,
    catalogXmin: '738',
    restartLsn: '0/14D8AB8',
    confirmedFlushLsn: '0/14F01F0',
    walStatus: 'reserved',
    conflicting: false,
    invalidationReason: null,
    ...over,
  }) as SlotRow;
const invalidated = { walStatus: 'lost', restartLsn: null, invalidationReason: 'wal_removed' } as const;

describe('the slots of a server', () => {
  let folder: string;
  let keeper: SlotKeeper;
  let nowMs = 0;
  let lsn = 0x200_0400n;
  let refusal: string | null = null;
  const notes: string[][] = [];
  const told: string[] = [];

  /** What the agent sees after so many seconds and bytes of WAL. */
  const look = async (slots: readonly SlotRow[], seconds: number, bytes: number, over: Partial<LookRow> = {}) => {
    nowMs += seconds * 1_000;
    lsn += BigInt(bytes);
    const [versionNum, walSegmentBytes, systemIdentifier] = [170_010, 16 << 20, '7'];
    const server = {
      versionNum,
      walSegmentBytes,
      systemIdentifier,
      inRecovery: false,
      privileges: { superuser: true },
    };
    const row = { ...server, currentLsn: formatLsn(lsn), slots, ...over } as unknown as LookRow;
    keeper.saw(row);
    await keeper.idle();
    return row;
  };
  const lastNote = () => lastText(notes.flat(), decodeSlotBackup);

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'keeper-'));
    await mkdir(join(folder, 'pg_replslot', 's1'), { recursive: true });
    await writeFile(join(folder, 'pg_replslot', 's1', 'state'), realSlotFiles[17]);
    [refusal, notes.length, told.length] = [null, 0, 0];
    keeper = createSlotKeeper({
      directory: dataDirectory(folder),
      clock: { ...systemClock, monotonicMs: () => nowMs },
      ask: ({ values }) => {
        if (refusal !== null) return Promise.reject(new Error(refusal));
        notes.push(JSON.parse(String(values[0])) as string[]);
        return Promise.resolve(lsn as never);
      },
      report: (text) => void told.push(text),
    });
  });
  afterEach(() => rm(folder, { recursive: true }));

  it('are written down by a primary only: a standby may lack some', async () => {
    const standby = { inRecovery: true, currentLsn: null, replayedLsn: '0/3000000' };
    await look([], 0, 0, standby);
    await look([slot('s1')], 10, 10_000, standby);
    await expect(readFile(join(folder, storedFiles.slotNotes.name))).rejects.toThrow(/ENOENT/);
    await look([slot('s1')], 10, 10_000);
    expect(lastNote()?.slots.map(({ name }) => name)).toEqual(['s1']);
  });

  it('are all there, also those that are lost or cannot be read', async () => {
    await look([slot('s1'), slot('s2', invalidated), slot('s3')], 0, 0);
    const note = lastNote();
    expect(note?.slots.map(({ name }) => name)).toEqual(['s1']);
    expect(note?.lost).toEqual([
      { name: 's2', position: 0x14f_01f0n, why: 'PostgreSQL had invalidated it' },
      { name: 's3', position: 0x14f_01f0n, why: 'its files could not be read' },
    ]);
    expect(decodeSlotBackup(await readFile(join(folder, storedFiles.slotNotes.name), 'utf8'))).toEqual(note);
  });

  it('are written again when they have changed, and else now and then', async () => {
    await look([slot('s1')], 0, 0);
    await look([slot('s1', { confirmedFlushLsn: '0/1500000' })], 1, 1 << 20);
    expect(notes).toHaveLength(1);
    await look([slot('s1', { confirmedFlushLsn: '0/1500000' })], 5, 0);
    expect(notes).toHaveLength(2);
    await look([slot('s1', { confirmedFlushLsn: '0/1500000' })], 60, 1 << 20);
    expect(notes).toHaveLength(2);
    await look([slot('s1', { confirmedFlushLsn: '0/1500000' })], 5, 65 << 20);
    expect(notes).toHaveLength(3);
  });

  it('are a small part of the WAL, however many they are', async () => {
    const names = Array.from({ length: 3_000 }, (_, at) => `lost_${((at * at * 7_919) % 99_991).toString(36)}`);
    const many = (catalogXmin: string) => names.map((name) => slot(name, { ...invalidated, catalogXmin }));
    await look(many('1'), 0, 0);
    const bytes = (notes[0]?.length ?? 0) * 100;
    expect(bytes).toBeGreaterThan(5_000);
    await look(many('2'), 5, 10 * bytes);
    expect(notes).toHaveLength(1);
    await look(many('2'), 0, 15 * bytes);
    expect(notes).toHaveLength(2);
    await look([...many('2'), slot('s1')], 2, 1_000);
    expect(notes).toHaveLength(3);
  });

  it('are told to be in no WAL by an agent that may not write there', async () => {
    await look([slot('s1')], 0, 0, { privileges: { superuser: false } as LookRow['privileges'] });
    expect(notes).toEqual([]);
    expect(decodeSlotBackup(await readFile(join(folder, storedFiles.slotNotes.name), 'utf8')).inWal).toBe(false);
  });

  it('are not missing in silence: an agent that cannot write them says so, once', async () => {
    refusal = 'no room';
    for (let time = 0; time < 6; time += 1) await look([slot('s1')], 60, 10_000);
    expect(told).toEqual([expect.stringContaining('no room')]);
    refusal = null;
    await look([slot('s1')], 60, 10_000);
    for (let time = 0; time < 6; time += 1) await look([slot('s3')], 60, 10_000);
    expect(told[1]).toMatch(/^could not read the files of slot s3: ENOENT/);
  });

  describe('are read from their files', () => {
    const { restartLsn, catalogXmin, confirmedFlushLsn } = parseSlotFile(realSlotFiles[17], 17);
    const at = (position: bigint, over: Partial<SlotRow> = {}) => {
      const start = { restartLsn: formatLsn(restartLsn), catalogXmin: String(catalogXmin) };
      return slot('s1', { ...start, confirmedFlushLsn: formatLsn(position), ...over });
    };
    beforeEach(async () => {
      await mkdir(join(folder, 'pg_logical', 'snapshots'), { recursive: true });
      await writeFile(snapshotPath(dataDirectory(folder), restartLsn), realSnapshot);
      await look([at(confirmedFlushLsn)], 0, 0);
      await rm(join(folder, 'pg_replslot', 's1', 'state'));
    });

    it('only once while nothing but the position changes', async () => {
      await look([at(confirmedFlushLsn + 8n)], 10, 1 << 20);
      expect(lastNote()?.slots).toMatchObject([
        { state: { confirmedFlushLsn: confirmedFlushLsn + 8n }, snapshotFile: realSnapshot },
      ]);
    });

    it.each<[string, Partial<SlotRow>]>([
      ['another restart_lsn', { restartLsn: formatLsn(restartLsn + 8n) }],
      ['another catalog_xmin', { catalogXmin: String(catalogXmin + 1) }],
      ['another plugin', { plugin: 'other' }],
      ['two_phase', { twoPhase: true }],
      ['an earlier position', { confirmedFlushLsn: formatLsn(confirmedFlushLsn - 8n) }],
    ])('again with %s', async (_name, change) => {
      await look([at(confirmedFlushLsn + 8n, change)], 10, 1 << 20);
      expect(lastNote()?.lost).toMatchObject([{ name: 's1', why: 'its files could not be read' }]);
    });
  });

  it('are at least named where they do not fit into the WAL', async () => {
    const snapshot = Buffer.concat([realSnapshot, randomBytes(2 << 20)]);
    snapshot.writeUInt32LE(snapshot.length, 12);
    snapshot.writeUInt32LE(crc32c(snapshot.subarray(8)), 4);
    await mkdir(join(folder, 'pg_logical', 'snapshots'), { recursive: true });
    const { restartLsn } = parseSlotFile(realSlotFiles[17], 17);
    await writeFile(snapshotPath(dataDirectory(folder), restartLsn), snapshot);
    for (let time = 0; time < 3; time += 1) await look([slot('s1')], 60, 10_000);
    expect(lastNote()).toMatchObject({ slots: [], lost: [{ name: 's1' }] });
    expect(told).toEqual([expect.stringContaining('too large')]);
  });
});
