import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { foreignTimeline, foreignTimelineIn } from '../../../src/postgres/wal/archive-timeline.ts';
import { systemClock } from '../../support/system-clock.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-archive-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** What speaks against a start of a standby on timeline 1 that has replayed up to 0/7000000. */
const obstacle = (over: object = {}): Promise<string | null> => {
  const target = {
    restoreCommand: `cp ${folder}/%f %p`,
    isLatest: true,
    timeline: 1,
    replayedLsn: '0/7000000',
    ...over,
  };
  return foreignTimeline(target, { root: folder, user: null, clock: systemClock }, new AbortController().signal);
};

test('a standby would not start with a timeline in the archive that left its own before its end', async () => {
  expect(await obstacle()).toBeNull();
  await writeFile(join(folder, '00000002.history'), '1\t0/6000000\tno recovery target specified\n');
  expect(await obstacle()).toMatch(/00000002\.history, a timeline that forked off this one at 0\/6000000/);
  // PostgreSQL goes for the newest one.
  await writeFile(join(folder, '00000003.history'), '1\t0/7000000\tafter a failover\n\n2\t0/8000000\tafter another\n');
  expect(await obstacle()).toBeNull();
  expect(await readdir(folder)).toHaveLength(2);
});

test('two processes can read a history file from the archive at once', async () => {
  await writeFile(join(folder, '00000002.history'), '1\t0/6000000\tno recovery target specified\n');
  const source = (path: string) => JSON.stringify(join(import.meta.dirname, path));
  const other = join(folder, 'other.mts');
  await writeFile(
    other,
    `import { historyFetcher } from ${source('../../../src/postgres/wal/archive-timeline.ts')};
    import { systemClock as clock } from ${source('../../support/system-clock.ts')};
    const place = { root: ${JSON.stringify(folder)}, user: null, clock };
    await historyFetcher('cp %f %p', place, new AbortController().signal)('00000002.history');`,
  );
  // The other process runs after this one's file was restored, and before it is read.
  const restoreCommand = `cp %f %p && (cd '${process.cwd()}' && '${process.execPath}' --import tsx '${other}')`;
  expect(await obstacle({ restoreCommand })).toMatch(/00000002\.history, a timeline that forked off/);
});

test('every newer timeline is foreign to a primary, also one that forked off an ancestor', async () => {
  const archive = new Map([['00000002.history', '1\t0/6000000\tno recovery target specified\n']]);
  const foreignTo = (timeline: number) =>
    foreignTimelineIn((name) => Promise.resolve(archive.get(name) ?? null), { timeline, replayed: null });
  expect(await foreignTo(1)).toEqual({ name: '00000002.history', forkedAt: 0x6000000n });
  expect(await foreignTo(2)).toBeNull();
  archive.set('00000003.history', '1\t0/5000000\tbefore 2030-01-01\n');
  expect(await foreignTo(2)).toEqual({ name: '00000003.history', forkedAt: null });
});

test('a timeline forks at the lowest later position of its history', async () => {
  const first = '1\t0/9000000\tno recovery target specified\n';
  const archive = new Map([
    ['00000002.history', first],
    ['00000003.history', `${first}2\t0/4000000\tbefore 2030-01-01\n`],
  ]);
  const foreignAt = (replayed: bigint) =>
    foreignTimelineIn((name) => Promise.resolve(archive.get(name) ?? null), { timeline: 1, replayed });
  expect(await foreignAt(0x5000000n)).toEqual({ name: '00000003.history', forkedAt: 0x4000000n });
  expect(await foreignAt(0x3000000n)).toBeNull();
});

test('nothing is asked of an archive that says nothing of the next start', async () => {
  await writeFile(join(folder, '00000002.history'), '1\t0/6000000\tno recovery target specified\n');
  expect(await obstacle({ restoreCommand: '' })).toBeNull();
  expect(await obstacle({ isLatest: false })).toBeNull();
  expect(await obstacle({ timeline: null })).toBeNull();
  expect(await obstacle({ timeline: 2 })).toBeNull();
});
