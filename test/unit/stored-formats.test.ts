import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { oneAtATime } from '../../src/base/one-at-a-time.ts';
import { readUpgradeNote } from '../../src/commands/upgrade/postgres/upgrade-note.ts';
import { decodeDynamicConfig } from '../../src/config/dynamic.ts';
import { decodeKeys } from '../../src/consul/codec.ts';
import { encodeHistory, encodeSlotHistory } from '../../src/consul/codec/history.ts';
import { encodeTerms } from '../../src/consul/codec/lead.ts';
import { encodeLease } from '../../src/consul/codec/lease-key.ts';
import { encodeMember } from '../../src/consul/codec/member.ts';
import { encodeLeaderHistory, encodeRoster } from '../../src/consul/codec/records.ts';
import { encodeStatus } from '../../src/consul/codec/status.ts';
import { scopeKeys } from '../../src/consul/keys.ts';
import { removalOperations } from '../../src/consul/removals.ts';
import { NewerFormatError, newerFormatIn } from '../../src/domain/stored-format.ts';
import { holdData, refuseSharedData, SharedDataError } from '../../src/manage/lifeline/data-holder.ts';
import { guardFile, readGuard } from '../../src/manage/lifeline/guard-file.ts';
import { savedStartEnvironment, saveStartEnvironment } from '../../src/manage/postgres/conf/kept-environment.ts';
import { readWorkingSettings, writeWorkingSettings } from '../../src/manage/postgres/conf/working-settings.ts';
import { forgetLayout, keepLayout, keptLayout } from '../../src/manage/postgres/data/kept-layout.ts';
import { mark, unfinishedWork, unmark } from '../../src/manage/postgres/data/unfinished.ts';
import { readSavedConfig } from '../../src/manage/postgres/files/saved-config.ts';
import { readLastTerm, readScope, writeTerm } from '../../src/manage/postgres/files/term-file.ts';
import type { ManagedContext } from '../../src/postgres/control/managed-context.ts';
import { emptyLedger, encodeLedger, readLedgerFile, writeLedgerFile } from '../../src/postgres/files/ledger.ts';
import { newerFilesOf } from '../../src/postgres/files/newer-files.ts';
import { placeOf } from '../../src/postgres/files/place.ts';
import { forgetOriginal } from '../../src/postgres/files/restored-files.ts';
import { nullWhenNewer } from '../../src/postgres/files/stored-file.ts';
import type { ManagedServerSettings } from '../../src/postgres/managed-settings.ts';
import { forgetSkip, noteSkip } from '../../src/postgres/promotion/skip-window.ts';
import { bootId, processWith } from '../../src/process/process-table.ts';
import { lastText, restorePointNames } from '../../src/slots/postgres/backup/restore-points.ts';
import { decodeSlotBackup, encodeSlotBackup, readSlotBackup } from '../../src/slots/postgres/backup/slot-backup.ts';
import { clearStaging, readIntent } from '../../src/slots/postgres/copy/copy-staging.ts';
import { recordingOf, releases } from '../support/released/recording.ts';

const names = scopeKeys('service', 'shop');
const json = (text: string | null | undefined): object => JSON.parse(text ?? '') as object;

function decoded(values: Readonly<Record<string, string>>): ReturnType<typeof decodeKeys> {
  const entries = Object.entries(values).map(([key, value]) => ({
    key,
    value,
    createIndex: 1,
    modifyIndex: 1,
    session: null,
  }));
  return decodeKeys(names, { index: 1, entries }, decodeDynamicConfig);
}

/** A data directory of the member beta with one stored file, and that file's path. */
async function holding(name: string, text: string, identifier = '1'): Promise<readonly [ManagedContext, string]> {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const control = Buffer.alloc(8_192);
  control.writeBigUInt64LE(BigInt(identifier));
  const local = text.replaceAll('/srv/example/beta', home).replaceAll('BOOT_ID', bootId());
  for (const [path, contents] of Object.entries({
    'data/PG_VERSION': '15\n',
    'data/global/pg_control': control,
    [name]: local,
  })) {
    await mkdir(dirname(join(home, path)), { recursive: true });
    await writeFile(join(home, path), contents);
  }
  const settings = {
    member: 'beta',
    dataDir: join(home, 'data'),
    configDir: null,
    pgpass: null,
  } as ManagedServerSettings;
  return [{ settings, place: placeOf(settings), user: null, alone: oneAtATime() }, join(home, name)];
}

type Use = (work: ManagedContext, systemIdentifier: string) => Promise<unknown>;

/** What this release reads from each file, in the shape of the file. */
const readers: Readonly<Record<string, Use>> = {
  'data/slotkeeper.state.json': async ({ place }, systemIdentifier) =>
    json(encodeLedger(await readLedgerFile(place.directory, { member: 'beta', systemIdentifier }))),
  'data/slotkeeper.slots.json': async ({ place }) => json(encodeSlotBackup((await readSlotBackup(place.directory))!)),
  'data/slotkeeper.term': async ({ place }) => (await readLastTerm(place.directory, 'beta')).term,
  'data/slotkeeper.scope': async ({ place }, systemIdentifier) => ({
    systemIdentifier,
    scope: await readScope(place.directory),
  }),
  'data/slotkeeper.working-settings': readWorkingSettings,
  'data/slotkeeper.copy/intent.json': ({ place }) => readIntent(place.directory, 'beta'),
  'data/patroni.dynamic.json': async ({ place }) => json(await readSavedConfig(place.directory)),
  'data/slotkeeper.guard': ({ place }) => readGuard(place.directory.root),
  'data.slotkeeper-guard': ({ place }) => readGuard(place.directory.root),
  'data.slotkeeper-unfinished': async ({ place }) => ({ work: await unfinishedWork(place), marked: null }),
  'data.slotkeeper-layout': keptLayout,
  'data.slotkeeper-surroundings': savedStartEnvironment,
  'data.slotkeeper-upgrade': ({ place }) => readUpgradeNote(place.directory.root),
};
const holderFile = 'data.slotkeeper-agent';

describe.each(releases)('what release %s stored', (commit) => {
  const { keys: values, files } = recordingOf(commit);

  test('in Consul is read without a problem, and written back with every field', () => {
    const { keys, parts } = decoded(values);
    expect([...parts].map(([name, { key }]) => [name, key.problem])).toEqual(
      Object.keys(values).map((name) => [name, null]),
    );
    const written = {
      [names.status]: encodeStatus(keys.status!.value!),
      [names.history]: encodeHistory(keys.history!.value!),
      [names.slotHistory]: encodeSlotHistory(keys.slotHistory!.value!),
      [names.terms]: encodeTerms(keys.terms!.value!),
      ...(keys.roster === null ? {} : { [names.roster]: encodeRoster(keys.roster.value!) }),
      ...(keys.leaderHistory === null ? {} : { [names.leaderHistory]: encodeLeaderHistory(keys.leaderHistory.value!) }),
      ...(keys.lease === null ? {} : { [names.lease]: encodeLease(keys.lease.value!) }),
      ...Object.fromEntries(
        [...keys.members].map(([name, key]) => [names.membersPrefix + name, encodeMember(key.value!)]),
      ),
    };
    for (const [name, text] of Object.entries(written)) expect(json(text), name).toMatchObject(json(values[name]));
  });

  test.each(Object.entries(files).filter(([name]) => name !== holderFile))(
    'in %s is read whole',
    async (name, text) => {
      const identifier = values[names.initialize]!;
      const [work, path] = await holding(name, text, identifier);
      // A reader does not return the version, nor the identities that it only compares with the present ones.
      const omitted = ['format_version', ...(name.endsWith('.term') ? ['dataId', 'postmaster'] : [])];
      const contents = Object.entries(json(await readFile(path, 'utf8'))).filter(([key]) => !omitted.includes(key));
      expect(await readers[name]?.(work, identifier)).toMatchObject(Object.fromEntries(contents));
      expect(await newerFilesOf(work.place.directory)).toEqual([]);
    },
  );
});

test.each(releases.filter((commit) => recordingOf(commit).compactStatus !== undefined))(
  'the compact status of release %s means the same as its first format',
  (commit) => {
    const { keys: values, compactStatus } = recordingOf(commit);
    const first = decoded(values).keys.status!.value!;
    expect(first.extras!.logical.size).toBeGreaterThan(0);
    expect(decoded({ [names.status]: compactStatus! }).keys.status).toMatchObject({
      problem: null,
      value: { ...first, extras: { ...first.extras, isCompact: true } },
    });
  },
);

const { keys: released, files, restorePoints } = recordingOf('8279f3e');

test('a released agent that still runs keeps its data directory', async () => {
  const [{ place }] = await holding(
    holderFile,
    JSON.stringify({ ...json(files[holderFile]), agent: processWith(process.ppid) }),
  );
  await expect(refuseSharedData(place.directory.root)).rejects.toThrow(SharedDataError);
});

describe('slot notes', () => {
  test('of a release are read whole from the WAL', () => {
    const note = lastText(restorePoints, decodeSlotBackup)!;
    expect(note.slots.map(({ name }) => name)).toContain('orders');
    expect(json(encodeSlotBackup(note))).toMatchObject(lastText(restorePoints, json)!);
  });

  test('in their earliest form are read, and do not count as complete', () => {
    const earliest = JSON.stringify({ ...lastText(restorePoints, json), inWal: undefined, lost: undefined });
    expect(decodeSlotBackup(earliest)).toEqual({ ...lastText(restorePoints, decodeSlotBackup), inWal: false });
  });

  test('in a newer format are not passed over for earlier ones', () => {
    const newer = restorePointNames('{"format_version":2}', 1);
    expect(() => lastText([...restorePoints, ...newer], decodeSlotBackup)).toThrow(NewerFormatError);
    expect(lastText([...newer, ...restorePoints], decodeSlotBackup)).not.toBeNull();
  });
});

describe('a newer format', () => {
  const newer = '{"format_version":3}';

  test.each([
    ['{}', undefined],
    ['{ "format_version": 1 }', undefined],
    ['{"slots":{"format_version":5000}}', undefined],
    ['{"format_version":2', undefined],
    ['{"format_version" : 10}', 10],
    ['{"slotkeeper":{"format_version":2}}', undefined],
    ['{"slotkeeper":{"format_version":3}}', 3],
    ['[{"format_version":1},{},{"format_version":3}]', 3],
    ['{"format_version":"1.1"}', null],
  ])('in %s has the version %s', (text, version) => {
    expect(newerFormatIn('status', text, 'here')?.version).toBe(version);
  });

  test.each(['status', 'slotHistory', 'terms', 'removals'] as const)('of the key %s has no value', (name) => {
    expect(decoded({ [names[name]]: newer }).keys[name]).toMatchObject({
      value: null,
      newer: { format: name, version: 3 },
    });
  });

  test('of the removals is not overwritten', () => {
    const { keys } = decoded({ [names.removals]: newer });
    expect(() => removalOperations(names.removals, keys, new Map([['orders', null]]))).toThrow(NewerFormatError);
  });

  test("of a member keeps Patroni's fields, but no verdict on a slot", () => {
    const key = `${names.membersPrefix}alpha`;
    const text = released[key]!.replace('"slotkeeper":{', '"slotkeeper":{"format_version":2,');
    expect(decoded({ [key]: text }).keys.members.get('alpha')?.value).toMatchObject({
      role: 'replica',
      slots: new Map(),
      extras: { candidacy: null },
    });
  });

  test.each(Object.keys(readers).filter((name) => !/patroni|guard|working|surroundings/.test(name)))(
    'of %s is not read as absent',
    async (name) => {
      const [work, place] = await holding(name, newer);
      await expect(readers[name]?.(work, '1')).rejects.toThrow(`${place} has format version 3`);
      expect(await newerFilesOf(work.place.directory)).toMatchObject([{ place }]);
    },
  );

  const guard: Use = async ({
    place: {
      directory: { root },
    },
  }) => {
    const file = guardFile(() => undefined);
    await file.write({
      bootId: bootId(),
      root,
      term: 7,
      session: 's',
      deadlineMs: 1,
      lifeline: null,
      agent: null,
      postmaster: null,
    });
    expect(await readGuard(root)).toMatchObject({ term: 7 });
    await file.remove();
  };

  test.each<readonly [string, Use]>([
    [
      'data/slotkeeper.state.json',
      ({ place }) => writeLedgerFile(place.directory, emptyLedger({ member: 'beta', systemIdentifier: '1' })),
    ],
    ['data/slotkeeper.term', ({ place }) => writeTerm(place.directory, 'beta', 7)],
    ['data/slotkeeper.scope', ({ place }) => forgetOriginal(place.directory)],
    [
      'data/slotkeeper.working-settings',
      (work) => writeWorkingSettings(work, { member: 'beta', major: 15, values: {}, files: [], reverted: null }),
    ],
    ['data/slotkeeper.copy/intent.json', ({ place }) => clearStaging(place.directory)],
    ['data.slotkeeper-unfinished', ({ place }) => unmark(place).then(() => mark(place, null, 'clone'))],
    ['data.slotkeeper-layout', (work) => forgetLayout(work).then(() => keepLayout(work))],
    ['data.slotkeeper-surroundings', (work) => saveStartEnvironment(work, process.pid)],
    [
      'data/slotkeeper.skip',
      ({ place }) => forgetSkip(place.directory).then(() => noteSkip(place.directory, { beyond: 1n, slots: [] })),
    ],
    ['data.slotkeeper-guard', guard],
    [holderFile, ({ place }) => holdData(place.directory.root, 'beta')],
  ])('of %s is reported, and neither replaced nor deleted', async (name, change) => {
    const [work, place] = await holding(name, newer);
    await change(work, '1').catch(nullWhenNewer);
    expect((await readFile(place, 'utf8')) === newer).toBe(true);
    expect(await newerFilesOf(work.place.directory)).toMatchObject([{ place }]);
  });
});
