import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { oneAtATime } from '../../src/base/one-at-a-time.ts';
import { forgetMemberSettings } from '../../src/commands/backup/postgres/member-state.ts';
import { withoutTrace } from '../../src/commands/upgrade/postgres/without-trace.ts';
import { allStoredFiles } from '../../src/domain/stored-files.ts';
import { layoutOnDisk } from '../../src/manage/postgres/data/kept-layout.ts';
import { removeOwnFiles } from '../../src/manage/postgres/rebuild/clone.ts';
import { expectEmpty, giveUpAside } from '../../src/manage/postgres/rebuild/empty-directory.ts';
import type { ManagedContext } from '../../src/postgres/control/managed-context.ts';
import { contentsOf, isWalEntry } from '../../src/postgres/files/data-entries.ts';
import { newerFilesOf } from '../../src/postgres/files/newer-files.ts';
import { placeOf } from '../../src/postgres/files/place.ts';
import { forgetOriginal } from '../../src/postgres/files/restored-files.ts';
import type { ManagedServerSettings } from '../../src/postgres/managed-settings.ts';
import { pathOf, storedFileTables, withTables } from '../support/docs/stored-files.ts';
import { systemClock } from '../support/system-clock.ts';

// The names are a stored format: earlier releases have written them, and will read them after a downgrade. So they are
// spelled out here, and not taken from the source.

const prefixed = [
  'data/slotkeeper.agent',
  'data/slotkeeper.authentication.conf',
  'data/slotkeeper.barrier',
  'data/slotkeeper.closed.conf',
  'data/slotkeeper.copy/intent.json',
  'data/slotkeeper.copy/intent.json.tmp',
  'data/slotkeeper.copy/surroundings.json',
  'data/slotkeeper.drills.json',
  'data/slotkeeper.guard',
  'data/slotkeeper.history.4711',
  'data/slotkeeper.not_ready',
  'data/slotkeeper.pinned-copy',
  'data/slotkeeper.pinned-fallback',
  'data/slotkeeper.postgresql.log',
  'data/slotkeeper.postgresql.log.1',
  'data/slotkeeper.recovered',
  'data/slotkeeper.scope',
  'data/slotkeeper.skip',
  'data/slotkeeper.slots.json',
  'data/slotkeeper.staging/PG_VERSION',
  'data/slotkeeper.state.json',
  'data/slotkeeper.term',
  'data/slotkeeper.upstream.conf',
  'data/slotkeeper.working-settings',
];
const unprefixed = [
  'data/patroni.dynamic.json',
  'data/pg_hba.conf.slotkeeper-rejected',
  'data/pg_hba.conf.slotkeeper-working',
  'data/pg_hba.conf.slotkeeper-working.new',
  'data/pgsql_tmp.slotkeeper-authentication',
  'data/pgsql_tmp.slotkeeper.member.conf',
  'data/postgresql.base.conf',
  'data/postgresql.conf.slotkeeper-check',
];
const inWal = [
  'data/pg_wal/pgsql_tmp.slotkeeper.owner.pg_wal',
  'data/pg_wal/slotkeeper.kept/000000010000000000000001',
  'data/pg_wal/xlogtemp.slotkeeper',
  'data/pg_wal/xlogtemp.slotkeeper.000000010000000000000001',
  'data/pg_wal/xlogtemp.slotkeeper.backlog',
  'data/pg_wal/xlogtemp.slotkeeper.kept.000000010000000000000001',
];
const notes = [
  'data.slotkeeper-agent',
  'data.slotkeeper-config',
  'data.slotkeeper-guard',
  'data.slotkeeper-layout',
  'data.slotkeeper-pgpass',
  'data.slotkeeper-pgpass.replication',
  'data.slotkeeper-pgpass.rewind',
  'data.slotkeeper-program',
  'data.slotkeeper-surroundings',
  'data.slotkeeper-unfinished',
  'data.slotkeeper-unfinished.password',
  'data.slotkeeper-unfinished.tmp',
  'data.slotkeeper-upgrade',
  'data.slotkeeper-wal/own/000000010000000000000001',
];
const beside = [...notes, 'data.failed-1/PG_VERSION', 'data.update_extensions.sql'];
const ofLaterRelease = 'data/slotkeeper.unknown';
const ofOthers = [
  'data.failed-old/PG_VERSION',
  'data/PG_VERSION',
  'data/conf.d/memory.conf',
  'data/conf.d/slotkeeper.conf',
  'data/intent.json',
  'data/pg_hba.conf',
  'data/postgresql.auto.conf',
  'data/postmaster.opts',
  'data/slotkeeper',
  'data/slotkeeper-notes',
];
const nested = ['data/conf.d/memory.conf.slotkeeper-rejected', 'data/conf.d/memory.conf.slotkeeper-working'];
const everything = [...prefixed, ...unprefixed, ...inWal, ...beside, ofLaterRelease, ...ofOthers, ...nested];

interface Scene {
  readonly home: string;
  readonly work: ManagedContext;
}

async function create(home: string, names: readonly string[], text = '{}\n'): Promise<void> {
  for (const name of names) {
    await mkdir(dirname(join(home, name)), { recursive: true });
    await writeFile(join(home, name), text);
  }
}

async function sceneWith(names: readonly string[], text?: string): Promise<Scene> {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(home, { recursive: true }));
  await create(home, names, text);
  const dataDir = join(home, 'data');
  const settings = { dataDir, configDir: null, pgpass: null, clock: systemClock } as ManagedServerSettings;
  return { home, work: { settings, place: placeOf(settings), user: null, alone: oneAtATime() } };
}

async function missingIn(home: string, names: readonly string[]): Promise<readonly string[]> {
  const left = await readdir(home, { recursive: true });
  return names.filter((name) => !left.includes(name)).sort();
}

async function deletedBy(
  cleanUp: (work: ManagedContext) => Promise<unknown>,
  names: readonly string[] = everything,
): Promise<readonly string[]> {
  const { home, work } = await sceneWith(names);
  await cleanUp(work);
  return missingIn(home, names);
}

describe('the table of stored files', () => {
  test('has exactly these names, each once', () => {
    const examples = (path: string): string =>
      path
        .replace('*', 'pg_hba.conf')
        .replace('<segment>', '000000010000000000000001')
        .replace('<directory>', 'pg_wal')
        .replace('<pid>', '4711')
        .replace(/-N$/, '-1');
    const declared = allStoredFiles.flatMap((file) =>
      ['', ...Object.values(file.endings ?? {})].map((ending) => examples(pathOf(file, 'data')) + ending),
    );
    // A folder is represented above by a file in it.
    const expected = [...prefixed, ...unprefixed, ...inWal, ...beside].map((path) =>
      path.replace(/(\/own)?\/(PG_VERSION|0\d+)$/, ''),
    );
    expect(declared.sort()).toEqual([...expected, 'data/slotkeeper.copy'].sort());
  });

  test('lets only these files be copied from a read-only place', () => {
    const permanent = allStoredFiles.filter((file) => 'isPermanent' in file).map(({ name }) => name);
    expect(permanent.sort()).toEqual(['.slotkeeper-agent', '.slotkeeper-pgpass', '.slotkeeper-surroundings']);
  });

  test.each(Object.entries(storedFileTables))('is what %s shows (--update rewrites it)', async (page, tables) => {
    const path = join(import.meta.dirname, '../..', page);
    await expect(withTables(await readFile(path, 'utf8'), tables)).toMatchFileSnapshot(path);
  });
});

describe('the version check', () => {
  test('reads these files, in this order', async () => {
    const { home, work } = await sceneWith(everything, '{"format_version":2}');
    const found = await newerFilesOf(work.place.directory);
    expect(found.map(({ place, format }) => [relative(home, place), format])).toEqual([
      ['data/slotkeeper.state.json', 'ledger'],
      ['data/slotkeeper.slots.json', 'slotNotes'],
      ['data/slotkeeper.term', 'term'],
      ['data/slotkeeper.skip', 'walSkip'],
      ['data/slotkeeper.drills.json', 'drills'],
      ['data/slotkeeper.scope', 'scope'],
      ['data/slotkeeper.working-settings', 'workingSettings'],
      ['data/slotkeeper.copy/intent.json', 'copyIntent'],
      ['data/slotkeeper.copy/surroundings.json', 'startEnvironment'],
      ['data/slotkeeper.guard', 'guard'],
      ['data/slotkeeper.agent', 'holder'],
      ['data.slotkeeper-surroundings', 'startEnvironment'],
      ['data.slotkeeper-unfinished', 'unfinished'],
      ['data.slotkeeper-layout', 'layout'],
      ['data.slotkeeper-upgrade', 'upgrade'],
      ['data.slotkeeper-guard', 'guard'],
      ['data.slotkeeper-agent', 'holder'],
    ]);
  });
});

describe('a clone or a rewind', () => {
  test("deletes these of the source's files", async () => {
    expect(await deletedBy(removeOwnFiles)).toEqual(
      [
        ...prefixed,
        ofLaterRelease,
        ...nested,
        'data/patroni.dynamic.json',
        'data/pg_hba.conf.slotkeeper-rejected',
        'data/pg_hba.conf.slotkeeper-working',
        'data/postmaster.opts',
      ].sort(),
    );
  });

  test("puts back these of the member's files", async () => {
    const { work } = await sceneWith([...everything, 'data/slotkeeper.authentication.conf.slotkeeper-working']);
    expect((await layoutOnDisk(work)).files.map(({ name }) => name)).toEqual([
      'pg_hba.conf',
      'slotkeeper.authentication.conf',
      'postgresql.auto.conf',
      'pg_hba.conf.slotkeeper-working',
      'slotkeeper.authentication.conf.slotkeeper-working',
      'patroni.dynamic.json',
    ]);
  });
});

describe('a directory that is to receive data', () => {
  test('counts as empty with these files, which are deleted', async () => {
    const names = [...prefixed, ofLaterRelease];
    expect(await deletedBy(expectEmpty, [...names, ...beside])).toEqual(names.sort());
  });

  test('is not empty with any other file of slotkeeper', async () => {
    const { work } = await sceneWith([...prefixed, ...unprefixed]);
    expect((await contentsOf(work.place.directory.root)).map((name) => `data/${name}`)).toEqual(unprefixed);
  });
});

describe('other clean-ups', () => {
  test("a bootstrap from a backup deletes the original's scope, term and configuration", async () => {
    expect(await deletedBy(({ place }) => forgetOriginal(place.directory, 'bootstrap'))).toEqual([
      'data/patroni.dynamic.json',
      'data/slotkeeper.scope',
      'data/slotkeeper.term',
      'data/slotkeeper.working-settings',
    ]);
  });

  test('restore-slots ends the read-only mode of a promotion', async () => {
    const { home, work } = await sceneWith(['data/slotkeeper.closed.conf'], 'default_transaction_read_only = on\n');
    await forgetMemberSettings(work.place.directory);
    expect(await readFile(join(home, 'data/slotkeeper.closed.conf'), 'utf8')).toBe('');
  });

  test('restore-slots deletes the scope', async () => {
    expect(await deletedBy(({ place }) => forgetOriginal(place.directory))).toEqual(['data/slotkeeper.scope']);
  });

  test('restore-slots also deletes the notes of pinned settings', async () => {
    expect(await deletedBy(({ place }) => forgetMemberSettings(place.directory))).toEqual([
      'data/slotkeeper.pinned-copy',
      'data/slotkeeper.pinned-fallback',
    ]);
  });

  test('a full disk costs only the replaced data', async () => {
    expect(await deletedBy(giveUpAside)).toEqual(['data.failed-1/PG_VERSION']);
  });

  test('a trial upgrade deletes the notes that it has created beside the data', async () => {
    const { home, work } = await sceneWith(['data/PG_VERSION']);
    await withoutTrace(work.place.directory.root, null, () => create(home, everything));
    expect(await missingIn(home, everything)).toEqual(notes);
  });

  test('a WAL volume is cleared of these entries', () => {
    const own = [...inWal.map((path) => path.split('/')[2]!), 'slotkeeper.staging', 'slotkeeper.unknown'];
    expect([...own, 'slotkeeper', 'old.slotkeeper.kept', 'lost+found'].filter(isWalEntry)).toEqual(own);
  });
});

test('a managed server has these paths', () => {
  const settings = { dataDir: '/srv/data', configDir: null, pgpass: null } as ManagedServerSettings;
  expect(placeOf(settings)).toMatchObject({
    configNote: '/srv/data.slotkeeper-config',
    environment: '/srv/data.slotkeeper-surroundings',
    log: '/srv/data/slotkeeper.postgresql.log',
    unfinished: '/srv/data.slotkeeper-unfinished',
    program: '/srv/data.slotkeeper-program',
    pgpass: '/srv/data.slotkeeper-pgpass',
    keptLayout: '/srv/data.slotkeeper-layout',
    walSpool: '/srv/data.slotkeeper-wal',
  });
});
