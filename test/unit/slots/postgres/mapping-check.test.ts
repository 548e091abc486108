import { mkdir, mkdtemp, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Ledger } from '../../../../src/domain/local.ts';
import type { Lsn } from '../../../../src/domain/lsn.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { dataDirectory } from '../../../../src/postgres/files/data-directory.ts';
import { decodeLedger, encodeLedger, withPlacedSlots } from '../../../../src/postgres/files/ledger.ts';
import { UnreadableWal } from '../../../../src/postgres/wal/wal-scan.ts';
import { createMappingCheck } from '../../../../src/slots/postgres/mappings/mapping-check.ts';
import { type MappingChange, watchMappingFiles } from '../../../../src/slots/postgres/mappings/mapping-files.ts';
import { undecodableBecause } from '../../../../src/slots/view/decodable.ts';
import { ledgerAfterLook } from '../../../../src/slots/view/ledger.ts';
import { logicalSlots } from '../../../../src/turn/select.ts';
import { nothingKnown } from '../../../support/nothing-known.ts';
import { systemClock } from '../../../support/system-clock.ts';
import { aLedger, aLogicalSlot, aPrimaryLook, aStandbyLook } from '../../../support/turns.ts';

const empty = aLedger('beta', { slots: new Map() });
const slot = (name: string, restartLsn: Lsn, identity = name): LogicalSlot =>
  aLogicalSlot({ name, restartLsn, identity, walOnDisk: true, snapshotOnDisk: true });

function anAgent(ledger: Ledger = empty) {
  const world = {
    nowMs: 0,
    changes: [] as MappingChange[],
    scans: [] as (readonly Lsn[])[],
    result: (): Promise<UnreadableWal | null> => Promise.resolve(null),
  };
  const check = createMappingCheck({
    clock: { ...systemClock, monotonicMs: () => world.nowMs },
    readLedger: () => Promise.resolve(decodeLedger(encodeLedger(ledger))),
    changeOfFiles: () => Promise.resolve(world.changes.shift() ?? null),
    rebuild: async (starts) => {
      world.scans.push(starts);
      const failure = await world.result();
      return (restartLsn) => (failure !== null && restartLsn <= failure.lsn ? failure : null);
    },
  });
  const see = (...slots: LogicalSlot[]): Promise<ServerLook> => check.annotate(aStandbyLook({ slots }));
  return { world, check, see };
}

function reasonsIn(look: ServerLook): readonly (string | null)[] {
  const ledger = ledgerAfterLook(empty, look, nothingKnown);
  return logicalSlots(look).map((each) => undecodableBecause(ledger, each)?.code ?? null);
}

test('a slot is not ready until its WAL has been read, and looks continue meanwhile', async () => {
  const { world, check, see } = anAgent();
  let finish: (why: null) => void = () => undefined;
  world.result = () => new Promise((resolve) => (finish = resolve));
  expect(reasonsIn(await see(slot('a', 100n)))).toEqual(['mappings_unchecked']);
  expect(reasonsIn(await see(slot('a', 100n)))).toEqual(['mappings_unchecked']);
  finish(null);
  await check.close();
  expect(reasonsIn(await see(slot('a', 200n)))).toEqual([null]);
  expect(world.scans).toEqual([[100n]]);
});

test.each([
  ['unreadable WAL', () => Promise.resolve(new UnreadableWal(900n))],
  ['a failed write', () => Promise.reject(new Error('permission denied'))],
])('after %s it is not ready, and is checked again from its new position', async (_, result) => {
  const { world, see } = anAgent();
  world.result = result;
  expect(reasonsIn(await see(slot('a', 100n)))).toEqual(['mappings_missing']);
  world.result = () => Promise.resolve(null);
  expect(reasonsIn(await see(slot('a', 150n)))).toEqual(['mappings_missing']);
  world.nowMs = 5_000;
  expect(reasonsIn(await see(slot('a', 200n)))).toEqual([null]);
  expect(world.scans).toEqual([[100n], [200n]]);
});

test('a long check that failed is repeated at once for a slot that has passed the unreadable WAL, however far it lags', async () => {
  const { world, check } = anAgent();
  const reasonsAt = async (restartLsn: Lsn) =>
    reasonsIn(await check.annotate(aStandbyLook({ replayedLsn: 9_000n, slots: [slot('a', restartLsn)] })));
  world.result = () => {
    world.nowMs += 40_000;
    return Promise.resolve(new UnreadableWal(300n));
  };
  expect(await reasonsAt(100n)).toEqual(['mappings_missing']);
  const { promise, resolve } = Promise.withResolvers<null>();
  world.result = () => promise;
  world.nowMs += 5_000;
  expect(await reasonsAt(300n)).toEqual(['mappings_missing']);
  expect(await reasonsAt(400n)).toEqual(['mappings_unchecked']);
  resolve(null);
  await check.close();
  expect(await reasonsAt(400n)).toEqual([null]);
  expect(world.scans).toEqual([[100n], [400n]]);
});

test('a slot that still needs the unreadable WAL does not delay one that has passed it, and is not read in a loop', async () => {
  const { world, see } = anAgent();
  world.result = () => Promise.resolve(new UnreadableWal(300n));
  expect(reasonsIn(await see(slot('a', 100n), slot('b', 200n)))).toEqual(['mappings_missing', 'mappings_missing']);
  expect(reasonsIn(await see(slot('a', 100n), slot('b', 400n)))).toEqual(['mappings_missing', null]);
  expect(reasonsIn(await see(slot('a', 200n), slot('b', 500n)))).toEqual(['mappings_missing', null]);
  expect(world.scans).toEqual([
    [100n, 200n],
    [100n, 400n],
  ]);
});

test('a proof ends when a mapping that the slot needs is removed or overwritten', async () => {
  const { world, see } = anAgent();
  await see(slot('a', 100n), slot('b', 300n));
  world.changes = [{ harmed: 50n }, { harmed: 200n }];
  world.result = () => new Promise(() => undefined);
  expect(reasonsIn(await see(slot('a', 100n), slot('b', 300n)))).toEqual([null, null]);
  expect(reasonsIn(await see(slot('a', 100n), slot('b', 300n)))).toEqual(['mappings_unchecked', null]);
});

test('a file that has come and gone is a change, and a known one that has gone is harm', async () => {
  const directory = dataDirectory(await mkdtemp(join(tmpdir(), 'mappings-')));
  onTestFinished(() => rm(directory.root, { recursive: true }));
  await mkdir(directory.mappings, { recursive: true });
  await utimes(directory.mappings, 1, 1);
  let nowMs = 0;
  const watch = watchMappingFiles(directory, { ...systemClock, monotonicMs: () => (nowMs += 15_000) });
  const file = join(directory.mappings, 'map-5-4e1-0_C8-2ee-2ef');
  await expect.poll(watch).toEqual({ harmed: null });
  expect(await watch()).toBeNull();
  await writeFile(file, 'mapping').then(() => rm(file));
  await expect.poll(watch).toEqual({ harmed: null });
  await writeFile(file, 'mapping');
  await expect.poll(watch).toEqual({ harmed: null });
  await rm(file);
  await expect.poll(watch).toEqual({ harmed: 200n });
});

test('a proved slot covers later slots only, and only while it is valid', async () => {
  const { world, see } = anAgent();
  await see(slot('a', 100n));
  await see(slot('a', 200n), slot('later', 200n), slot('earlier', 150n));
  await see({ ...slot('a', 200n), invalidation: 'rows_removed' }, slot('b', 300n));
  expect(world.scans).toEqual([[100n], [150n], [300n]]);
});

test('after any other change of the files, a proof holds until its check has failed twice', async () => {
  const { world, see } = anAgent(ledgerAfterLook(empty, await anAgent().see(slot('a', 100n)), nothingKnown)!);
  world.changes = [{ harmed: null }];
  world.result = () => Promise.resolve(new UnreadableWal(900n));
  expect(reasonsIn(await see(slot('a', 200n)))).toEqual([null]);
  world.nowMs = 5_000;
  expect(reasonsIn(await see(slot('a', 250n)))).toEqual(['mappings_missing']);
  expect(world.scans).toEqual([[200n], [250n]]);
});

test('a proof survives a restart of the agent, but not the replacement of its slot', async () => {
  const { world, see } = anAgent(ledgerAfterLook(empty, await anAgent().see(slot('a', 100n)), nothingKnown)!);
  await see(slot('a', 200n));
  await see(slot('a', 300n, 'another'));
  await see(slot('a', 50n, 'another'));
  expect(world.scans).toEqual([[300n], [50n]]);
});

test('a slot that was placed before all its mappings is checked', async () => {
  const { world, see } = anAgent(withPlacedSlots(empty, [{ name: 'placed', restartLsn: 50n, mayLackMappings: true }]));
  await see(slot('placed', 50n));
  expect(world.scans).toEqual([[50n]]);
});

test('slots that the agent placed, and those of a former primary, need no check', async () => {
  const { world, check, see } = anAgent(withPlacedSlots(empty, [{ name: 'placed', restartLsn: 50n }]));
  await check.annotate(aPrimaryLook({ slots: [slot('own', 100n)] }));
  await see(slot('own', 100n));
  expect(reasonsIn(await see(slot('own', 100n), slot('placed', 50n)))).toEqual([null, null]);
  expect(world.scans).toEqual([]);
});
