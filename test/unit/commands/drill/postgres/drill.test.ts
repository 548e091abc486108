import { describe, expect, test } from 'vitest';
import { drillLines, verdictOf } from '../../../../../src/commands/drill/drill-output.ts';
import { limitsOf } from '../../../../../src/commands/drill/drill-request.ts';
import { compareDigests } from '../../../../../src/commands/drill/postgres/digests.ts';
import { notChecked, notUsable } from '../../../../../src/commands/drill/postgres/findings.ts';
import { asLimit, DrillLimit, StandbyFailure } from '../../../../../src/commands/drill/postgres/limit.ts';
import { publicationsIn } from '../../../../../src/commands/drill/postgres/original.ts';
import { exitOf } from '../../../../../src/commands/drill/postgres/throwaway-server.ts';
import { UsageError } from '../../../../../src/commands/failure.ts';
import type { DrillResult, SlotDrill } from '../../../../../src/domain/drill.ts';
import { ServerError } from '../../../../../src/postgres/port.ts';

describe('the first difference', () => {
  const a = { lsn: 0x10n, xid: 700, changes: 2, digest: '1' };
  const b = { lsn: 0x20n, xid: 701, changes: 1, digest: '2' };

  test.each([
    [[a, b], [a, b], 2, null],
    [[a, b], [b], 0, 'the copy skips transaction 700 at 0/10, which has 2 changes'],
    [[a, b], [a], 1, 'the copy skips transaction 701 at 0/20, which has 1 change'],
    [[b], [a, b], 0, "the copy delivers transaction 700 at 0/10, and the primary's slot does not"],
    [[a], [a, b], 1, "the copy delivers transaction 701 at 0/20, and the primary's slot does not"],
    [[a], [{ ...a, changes: 1 }], 0, 'transaction 700 at 0/10 has 2 changes on the primary, but 1 in the copy'],
    [[a], [{ ...a, digest: '3' }], 0, 'transaction 700 at 0/10 has other columns or values in the copy'],
  ])('case %#', (original, copy, equal, difference) => {
    expect(compareDigests(original, copy)).toEqual({ equal, difference });
  });
});

test.each([
  [
    `START_REPLICATION SLOT "s" LOGICAL 0/0 (proto_version '4', publication_names '"A ""b""","it''s"')`,
    ['A "b"', "it's"],
  ],
  [
    `START_REPLICATION SLOT s LOGICAL 0/0 ("publication_names" 'Orders, items', "messages" 'true')`,
    ['orders', 'items'],
  ],
  [`START_REPLICATION SLOT s LOGICAL 0/0 (publication_names 'cut, sho`, []],
  [`SELECT 'publication_names', 'orders')`, []],
])('the publications of a consumer that ran %s', (command, names) => {
  expect(publicationsIn(command)).toEqual(names);
});

test.each([
  ['the standby', true],
  ['the primary', false],
])("damaged data on %s is the standby's failure: %s", (where, isFailure) => {
  expect(asLimit(new ServerError('invalid page', 'refused', 'XX001'), where) instanceof StandbyFailure).toBe(isFailure);
});

test('an error that quotes data is not repeated', () => {
  const error = new ServerError('decode: invalid input syntax for type integer: "secret"', 'refused', '22P02');
  expect(asLimit(error, 'the primary').message).toBe('on the primary: a value could not be converted (SQLSTATE 22P02)');
});

describe("an exit of the throw-away server is the standby's failure without evidence against the drill", () => {
  const redo = 'PANIC:  invalid lp\nCONTEXT:  WAL redo at 0/10 for Heap/DELETE';
  const extension = 'FATAL:  resource manager with ID 140 not registered';

  test.each<[string, number | null, Record<string, string>, boolean]>([
    ['FATAL:  an error that nobody has seen yet', 1, {}, true],
    ['LOG:  startup process (PID 7) was terminated by signal 11: Segmentation fault', 1, {}, true],
    ['LOG:  startup process (PID 7) was terminated by signal 9: Killed', 1, {}, false],
    ['LOG:  redo starts at 0/10', 137, {}, false],
    ['LOG:  received fast shutdown request', 0, {}, false],
    ['', null, {}, false],
    ['PANIC:  could not write to file "pg_wal/xlogtemp.7": No space left on device', 1, {}, false],
    ['FATAL:  could not create lock file "/work/drill/data/.s.PGSQL.1.lock": Permission denied', 1, {}, false],
    [redo, 1, {}, true],
    [redo, 1, { full_page_writes: 'off' }, false],
    [extension, 1, {}, true],
    [extension, 1, { shared_preload_libraries: 'neon' }, false],
  ])('%j, status %s, %o', (log, status, own, isFailure) => {
    const settings = { full_page_writes: 'on', shared_preload_libraries: '', ...own };
    const standby = { settings, systemIdentifier: '1', superuser: null, hasFullPages: true };
    expect(exitOf({ status, log }, standby, '/work/drill') instanceof StandbyFailure).toBe(isFailure);
  });
});

test('a failure outweighs a slot that was not checked, which outweighs an identical one', () => {
  const resultOf = (...slots: readonly SlotDrill[]): DrillResult => ({
    startedAtWallMs: 0,
    durationMs: 2_000,
    diskBytes: 0,
    slots,
  });
  const broken = notUsable('broken', 'an error', 'a fix');
  const unchecked = notChecked('unchecked', new DrillLimit('a limit', 'another fix'));
  const sound: SlotDrill = {
    ...broken,
    slot: 'sound',
    outcome: 'identical',
    transactions: 1,
    reason: null,
    remedy: null,
  };
  expect([resultOf(sound), resultOf(sound, unchecked), resultOf(unchecked, broken)].map(verdictOf)).toEqual([
    'passed',
    'not_checked',
    'failed',
  ]);
  expect(drillLines('node2', resultOf(sound, broken, unchecked), { columns: null, colour: false })).toEqual([
    'sound: identical (1 transaction)',
    'broken: not usable (an error)',
    '  Hint: a fix',
    'unchecked: not checked (a limit)',
    '  Hint: another fix',
    '',
    'Failed: broken did not survive a rehearsed promotion of node2. Not checked on node2: unchecked. The drill took 2 s.',
    expect.stringMatching(/^Not tested: consumers' logins, free disk space/),
  ]);
  expect(drillLines('node2', resultOf({ ...sound, skippedBytes: 2 ** 21 }), { columns: null, colour: false })).toEqual([
    'sound: identical (1 transaction)',
    expect.stringMatching(/^ {2}Not decoded: the next 2/),
    '',
    'Passed: sound decoded on a promoted copy of node2 as on the primary, as far as --max-wal allowed. The drill took 2 s.',
    expect.stringMatching(/^Not tested: /),
  ]);
});

test.each([{ slots: ['../x'] }, { maxWal: '0MB' }, { maxWal: '5' }, { waitSeconds: NaN }, { timeoutSeconds: 0 }])(
  'the options %o are refused',
  (wrong) => {
    const options = { slots: [], json: false, maxWal: '1GB', waitSeconds: 0, timeoutSeconds: 1, workDir: null };
    expect(limitsOf(options, { env: {} })).toMatchObject({ maxWalBytes: 2 ** 30, workDir: '/var/tmp' });
    expect(() => limitsOf({ ...options, ...wrong }, { env: {} })).toThrow(UsageError);
  },
);
