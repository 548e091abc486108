import { describe, expect, test } from 'vitest';
import type { LookRow } from '../../../../src/postgres/sql/look.ts';
import { serverLook } from '../../../../src/slots/postgres/look/look.ts';
import { unseenFiles } from '../../../../src/slots/postgres/look/slot-files-on-disk.ts';

const settings: LookRow['settings'] = {
  walLevel: 'logical',
  effectiveWalLevel: null,
  maxReplicationSlots: 10,
  maxWalSenders: 10,
  hotStandbyFeedback: false,
  primarySlotName: null,
  closedToWriters: false,
  restoreCommand: false,
  primaryConninfo: null,
  syncReplicationSlots: null,
  synchronizedStandbySlots: null,
  failoverSlotsExtension: null,
  outputPlugins: null,
  maxSlotWalKeepBytes: null,
  synchronousStandbyNames: '',
  synchronousCommit: 'on',
  fsync: true,
  fullPageWrites: true,
  logsHints: true,
};

const row: LookRow = {
  systemIdentifier: '7',
  versionNum: 170_010,
  inRecovery: true,
  startedAtMs: 0,
  walFile: null,
  currentLsn: null,
  receivedLsn: '0/1',
  replayedLsn: '0/1',
  replayPaused: false,
  replayedAtMs: null,
  walSegmentBytes: 16 * 1024 * 1024,
  receiver: null,
  settings,
  privileges: {
    role: 'agent',
    superuser: true,
    replication: true,
    readBinaryFile: true,
    monitor: true,
    logStandbySnapshot: true,
    switchWal: true,
    checkFiles: true,
  },
  slots: [],
  replication: [],
  checkpointerListens: true,
  oldestTransaction: null,
  databases: [],
};

function settingsOf(over: Partial<LookRow['settings']>) {
  const seen = { filesAt: () => unseenFiles, identities: new Map<string, string>() };
  return serverLook({ ...row, settings: { ...settings, ...over } }, 1, seen).settings;
}

describe('the settings in a look', () => {
  test('of the extension pg_failover_slots', () => {
    const extension = { standbySlotNames: 'one, "two"', standbySlotsMinConfirmed: 1 };
    expect(settingsOf({ failoverSlotsExtension: extension }).failoverSlotsExtension).toEqual({
      standbySlotNames: ['one', 'two'],
      standbySlotsMinConfirmed: 1,
    });
    expect(settingsOf({}).failoverSlotsExtension).toBeNull();
  });

  test.each([
    ['', []],
    ['one', ['one']],
    ['one,two', ['one', 'two']],
    [' one , "two" ,', ['one', 'two']],
  ])('of a list: %j', (list, names) => {
    expect(settingsOf({ synchronizedStandbySlots: list }).synchronizedStandbySlots).toEqual(names);
  });

  test.each([
    [null, null],
    ['-1', null],
    ['0', 0n],
    ['9223372036854775807', 9_223_372_036_854_775_807n],
  ])('of the WAL that slots may keep: %j', (bytes, wanted) => {
    expect(settingsOf({ maxSlotWalKeepBytes: bytes }).maxSlotWalKeepBytes).toBe(wanted);
  });

  test.each([
    ['host=a port=5433', undefined],
    ['hostaddr=10.0.0.1', undefined],
    ['service=up', undefined],
    ['host=a,b port=5433', [{ host: 'b', port: 5433 }]],
    ['host=a,b port=5433,', [{ host: 'b', port: 5432 }]],
    ['postgresql://a:5433,[::1]:5434/app', [{ host: '::1', port: 5434 }]],
    ['host=a hostaddr=10.0.0.1', [{ host: '10.0.0.1', port: 5432 }]],
    ['host=a,b hostaddr=,10.0.0.2 port=1,2', [{ host: '10.0.0.2', port: 2 }]],
  ])('of the further servers that libpq would try for %s', (primaryConninfo, wanted) => {
    expect(settingsOf({ primaryConninfo }).otherUpstreams).toEqual(wanted);
  });

  test('of the upstream: nothing of it but host, port, database, and whether it holds a password', () => {
    const looked = settingsOf({ primaryConninfo: 'host=db1 port=5433 user=rep password=hunter2 dbname=app' });
    expect(looked).toMatchObject({ upstreamHost: 'db1', upstreamPort: 5433, upstreamDatabase: 'app' });
    expect(JSON.stringify(looked)).not.toContain('hunter2');
    expect(looked.conninfoHasPassword).toBe(true);
    expect(settingsOf({})).toMatchObject({ upstreamDatabase: null, conninfoHasPassword: false });
  });
});
