import { mkdir, mkdtemp, readdir, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { prepareRecording, type RecordedDrill } from '../../../../../src/commands/drill/postgres/record-drill.ts';
import type { DrillOutcome, SlotDrill } from '../../../../../src/domain/drill.ts';
import type { Recording } from '../../../../../src/domain/last-drill.ts';
import { dataDirectory } from '../../../../../src/postgres/files/data-directory.ts';
import { readDrillRecords } from '../../../../../src/postgres/files/drill-records.ts';
import { eventually } from '../../../../support/eventually.ts';

const megabyte = 2 ** 20;

function found(slot: string, outcome: DrillOutcome, over: Partial<SlotDrill> = {}): SlotDrill {
  const reason = outcome === 'identical' ? null : 'it is broken';
  return {
    slot,
    outcome,
    transactions: 0,
    range: null,
    skippedBytes: 0,
    plugin: 'pgoutput',
    reason,
    remedy: null,
    ...over,
  };
}

type Finish = (...slots: readonly SlotDrill[]) => Promise<Recording>;

/** A standby with copies of `orders` and `bills`. */
async function standby(): Promise<{
  readonly dataDir: string;
  readonly begin: (over?: Partial<RecordedDrill>) => Promise<Finish>;
  readonly drill: Finish;
  readonly outcomes: () => Promise<Record<string, string>>;
  readonly replaceOrders: () => Promise<void>;
}> {
  const dataDir = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const { slots } = dataDirectory(dataDir);
  for (const name of ['orders', 'bills']) await mkdir(join(slots, name), { recursive: true });
  // As on a real server, where identities include birth times.
  await eventually(
    async () => {
      await utimes(slots, 1, 1);
      const { ctimeNs, birthtimeNs } = await stat(slots, { bigint: true });
      return ctimeNs !== birthtimeNs;
    },
    { what: 'a change after the creation' },
  );
  let startedAtWallMs = 0;
  const begin = async (over: Partial<RecordedDrill> = {}): Promise<Finish> => {
    const times = { startedAtWallMs: (startedAtWallMs += 1), durationMs: 1, diskBytes: 0 };
    const record = await prepareRecording({
      dataDir,
      maxWalBytes: 256 * megabyte,
      incarnations: new Map([['orders', 1n]]),
      ready: new Set(['orders', 'bills']),
      ...over,
    });
    return (...results) => record({ ...times, slots: results });
  };
  return {
    dataDir,
    begin,
    drill: async (...results) => (await begin())(...results),
    outcomes: async () => {
      const records = await readDrillRecords(dataDirectory(dataDir));
      return Object.fromEntries(
        [...(records?.kind === 'read' ? records.slots : [])].map(([name, { outcome }]) => [name, outcome]),
      );
    },
    replaceOrders: async () => {
      await rename(join(slots, 'orders'), join(dataDir, 'old'));
      await mkdir(join(slots, 'orders'));
    },
  };
}

describe('a failure gives way only to a drill that would have found it again', () => {
  const partial = { skippedBytes: 1 };
  const otherPlugin = { plugin: 'test_decoding' };

  test.each<[string, SlotDrill, Partial<RecordedDrill>, RegExp | null]>([
    ['could not check the slot', found('orders', 'not_checked'), {}, null],
    ['checked another slot', found('bills', 'identical'), {}, null],
    ['did not know the publications', found('orders', 'identical', otherPlugin), {}, /declare them/],
    ['decoded less WAL', found('orders', 'identical', partial), { maxWalBytes: megabyte }, /--max-wal 256MB$/],
  ])('it stays after one that %s', async (_title, later, over, why) => {
    const { drill, begin, outcomes } = await standby();
    await drill(found('orders', 'different'));
    const { kept } = await (await begin(over))(later);
    expect([...kept.values()]).toEqual(why === null ? [] : [expect.stringMatching(why)]);
    await expect(outcomes()).resolves.toMatchObject({ orders: 'different' });
  });

  test('it stays after one that began before it was found', async () => {
    const { drill, begin, outcomes } = await standby();
    const finish = await begin();
    await drill(found('orders', 'different'));
    await finish(found('orders', 'identical'));
    await expect(outcomes()).resolves.toEqual({ orders: 'different' });
  });

  test.each<[string, SlotDrill, Partial<RecordedDrill>]>([
    ['with the same limit', found('orders', 'identical', partial), {}],
    ['that left nothing out', found('orders', 'identical'), { maxWalBytes: megabyte }],
    ['of a recreated slot', found('orders', 'identical', otherPlugin), { incarnations: new Map([['orders', 2n]]) }],
  ])('it ends with one %s', async (_title, later, over) => {
    const { drill, begin, outcomes } = await standby();
    await drill(found('orders', 'not_usable'));
    await (
      await begin(over)
    )(later);
    await expect(outcomes()).resolves.toEqual({ orders: 'identical' });
  });
});

describe('a failure is stored only if it refutes ready, or is damage that stays', () => {
  const notReady = { ready: new Set<string>() };

  test.each<[string, Partial<SlotDrill>, Partial<RecordedDrill>]>([
    ['a copy that was not ready', {}, notReady],
    ['a state of the standby', { isOfState: true }, {}],
  ])('that of %s removes an earlier pass, and leaves an earlier failure', async (_title, failure, over) => {
    const { drill, begin, outcomes } = await standby();
    await drill(found('orders', 'identical'), found('bills', 'different'));
    const finish = await begin(over);
    const recording = await finish(found('orders', 'not_usable', failure), found('bills', 'not_usable', failure));
    expect(recording).toMatchObject({ recorded: ['orders'], unstored: ['orders', 'bills'] });
    await expect(outcomes()).resolves.toEqual({ bills: 'different' });
  });

  test('damaged WAL is stored whatever the verdict was', async () => {
    const { begin, outcomes } = await standby();
    const finish = await begin(notReady);
    await finish(found('orders', 'not_usable', { damagedBefore: 9n }));
    await expect(outcomes()).resolves.toEqual({ orders: 'not_usable' });
  });
});

test('nothing is recorded for a copy that is missing, or was replaced during the drill', async () => {
  const { dataDir, begin, replaceOrders } = await standby();
  const finish = await begin();
  await replaceOrders();
  await finish(found('orders', 'different'), found('absent', 'not_usable'));
  await expect(readdir(dataDir)).resolves.toEqual(['old', 'pg_replslot']);
});

test('drills that end together keep both results', async () => {
  const { begin, outcomes } = await standby();
  const [first, second] = [await begin(), await begin()];
  await Promise.all([first(found('orders', 'different')), second(found('bills', 'not_usable'))]);
  await expect(outcomes()).resolves.toEqual({ orders: 'different', bills: 'not_usable' });
});

test('a drill replaces a damaged file, and removes the records of dropped slots', async () => {
  const { dataDir, drill, outcomes } = await standby();
  await writeFile(join(dataDir, 'slotkeeper.drills.json'), '{');
  await drill(found('bills', 'different'));
  await expect(outcomes()).resolves.toEqual({ bills: 'different' });
  await rm(join(dataDir, 'pg_replslot', 'bills'), { recursive: true });
  await drill(found('orders', 'identical'));
  await expect(outcomes()).resolves.toEqual({ orders: 'identical' });
});
