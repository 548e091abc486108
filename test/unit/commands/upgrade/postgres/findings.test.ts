import { expect, test } from 'vitest';
import { findingsOf, type UpgradeQuestion } from '../../../../../src/commands/upgrade/postgres/findings.ts';
import { initdbOptions } from '../../../../../src/commands/upgrade/postgres/new-cluster.ts';
import type { ConsumerSlot, OldServer } from '../../../../../src/postgres/sql/upgrade-facts.ts';

const server: OldServer = {
  versionNum: 150018,
  isStandby: false,
  systemIdentifier: '1',
  superuser: 'postgres',
  encoding: 'UTF8',
  collate: 'C',
  ctype: 'C.UTF-8',
  hasChecksums: false,
  segmentBytes: 16 * 2 ** 20,
  preparedTransactions: 0,
  subscriptions: 0,
  tablespaces: [],
  bytes: 2 ** 30,
  archivesWal: false,
  binDir: '/usr/lib/postgresql/15/bin',
  hbaFile: '/data/pg_hba.conf',
  identFile: '/data/pg_ident.conf',
  sslFiles: [],
};
const slot: ConsumerSlot = {
  name: 'orders',
  plugin: 'pgoutput',
  database: 'shop',
  isActive: true,
  confirmed: 0x500n,
  isLost: false,
  twoPhase: false,
  failover: false,
};
const question: UpgradeQuestion = {
  server,
  slots: [slot],
  end: 0x600n,
  major: 18,
  foundMajor: 18,
  freeBytes: 2 ** 32,
  walFreeBytes: 2 ** 32,
  isCopy: true,
  copyTrouble: null,
  walElsewhere: null,
  walDir: null,
};

const errorsOf = (changed: Partial<UpgradeQuestion>): readonly string[] =>
  findingsOf({ ...question, ...changed }).flatMap(({ severity, what }) => (severity === 'error' ? [what] : []));
const warningsOf = (changed: Partial<UpgradeQuestion>): readonly string[] =>
  findingsOf({ ...question, ...changed }).flatMap(({ severity, what }) => (severity === 'warning' ? [what] : []));

test('nothing speaks against a cluster whose consumers are there', () => {
  expect(findingsOf(question)).toEqual([]);
});

test.each<[string, Partial<UpgradeQuestion>, string]>([
  ['the version is there already', { major: 15, foundMajor: 15 }, 'the server already runs PostgreSQL 15.18'],
  [
    'a version that was not tried',
    { major: 19, foundMajor: 19 },
    'PostgreSQL 19 is not a supported target (17 and 18)',
  ],
  ['the data is too old', { server: { ...server, versionNum: 120022 } }, 'the server runs PostgreSQL 12'],
  ['other programs', { foundMajor: 17 }, 'the programs belong to PostgreSQL 17, not 18'],
  ['prepared transactions', { server: { ...server, preparedTransactions: 2 } }, '2 prepared transactions are open'],
  ['tablespaces', { server: { ...server, tablespaces: ['fast'] } }, 'the cluster has tablespaces (fast)'],
  ['subscriptions', { server: { ...server, subscriptions: 1 } }, '1 subscriptions receive changes'],
  ['a small disk', { freeBytes: 2 ** 30 }, 'the copy needs 1 GB and 1 GB of working space, and 1 GB are free'],
  ['a disk that the copy would fill', { freeBytes: 2 ** 31 }, 'and 2 GB are free'],
  ['a small disk for the WAL', { walDir: '/wal/18', walFreeBytes: 2 ** 24 }, 'the new pg_wal needs 1 GB, and 16 MB'],
  [
    'slots that cannot be copied',
    { copyTrouble: 'all replication slots are in use' },
    'all replication slots are in use',
  ],
  ['a lost slot', { slots: [{ ...slot, isLost: true }] }, 'slot orders is lost'],
])('refuses %s', (_title, changed, what) => {
  expect(errorsOf(changed).join()).toContain(what);
});

test('blocks that are shared need no room, and what the new server writes does', () => {
  expect(errorsOf({ freeBytes: 2 ** 30, isCopy: false })).toEqual([]);
  expect(errorsOf({ freeBytes: 2 ** 29, isCopy: false }).join()).toContain('needs 1 GB of working space, and 512 MB');
});

test('a consumer that is away or far behind is told: writers would wait for it', () => {
  expect(warningsOf({ slots: [{ ...slot, isActive: false }] }).join()).toContain('no consumer connected');
  expect(warningsOf({ end: 2n ** 30n }).join()).toContain('writes would be blocked until');
});

test('WAL on a disk of its own is told, unless the new one has a place, too', () => {
  expect(warningsOf({ walElsewhere: '/wal/15' }).join()).toContain('pg_wal is in /wal/15');
  expect(warningsOf({ walElsewhere: '/wal/15', walDir: '/wal/18' })).toEqual([]);
});

test('an archive that both clusters would write to is told', () => {
  expect(warningsOf({ server: { ...server, archivesWal: true } }).join()).toContain('timeline 1 again');
});

test('templates are made anew, and nobody waits for them', () => {
  expect(findingsOf({ ...question, slots: [{ ...slot, name: 'slotkeeper_template_shop', isActive: false }] })).toEqual(
    [],
  );
});

test('the new cluster is made like the old one', () => {
  expect(initdbOptions(server, 18, false)).toEqual([
    '--username=postgres',
    '--encoding=UTF8',
    '--lc-collate=C',
    '--lc-ctype=C.UTF-8',
    '--wal-segsize=16',
    '--no-data-checksums',
    '--no-sync',
  ]);
  expect(initdbOptions(server, 17, false)).not.toContain('--no-data-checksums');
  expect(initdbOptions({ ...server, hasChecksums: true }, 18, true)).toEqual(
    expect.arrayContaining(['--data-checksums', '--allow-group-access']),
  );
});
