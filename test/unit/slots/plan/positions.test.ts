import { describe, expect, test } from 'vitest';
import { hints } from '../../../../src/domain/runbook/problems.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { planPositions, positionProblems } from '../../../../src/slots/plan/positions.ts';
import { act } from '../../../../src/turn/intent.ts';
import { siteOf } from '../../../../src/turn/site.ts';
import type { View } from '../../../../src/turn/view.ts';
import { failuresOf, withLook, withSettings } from '../../../support/situations.ts';
import { aPrimaryLook, aStatus, aView } from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;

describe('with nothing left to skip', () => {
  test('a primary that is still closed to writers is opened', () => {
    const closed = withSettings('alpha', { closedToWriters: true });
    expect(planPositions(closed)).toEqual([act({ kind: 'pass_positions', beyond: null })]);
  });

  test('an open primary and a standby are left alone', () => {
    expect(planPositions(aView('alpha'))).toEqual([]);
    expect(planPositions(withSettings('beta', { closedToWriters: true }))).toEqual([]);
  });
});

describe('a skip that is impossible is reported with the fix for', () => {
  const { privileges, settings } = aPrimaryLook();
  const { limit, disk, privilege, other } = hints.consumers_ahead;

  /** A promoted server whose WAL has not passed the ceiling yet. */
  function promoted(look: Partial<ServerLook>, over: Partial<View> = {}): View {
    const memory = { ...aView('alpha').memory, lastStatus: aStatus() };
    return withLook('alpha', { timeline: 2, currentLsn: 0x5200n, ...look }, { memory, ...over });
  }

  test.for<[string, View, unknown]>([
    [
      'max_slot_wal_keep_size',
      promoted({ settings: { ...settings, maxSlotWalKeepBytes: 16n * mebibyte, forbidsAlterSystem: true } }),
      limit,
    ],
    ['a full disk', promoted({ walFreeBytes: 16n * mebibyte }), disk],
    [
      'a missing privilege',
      promoted({ privileges: { ...privileges, switchWal: false } }),
      privilege(siteOf(promoted({})), 'agent'),
    ],
    ['any other cause', promoted({}, { failures: failuresOf([['pass_positions', { count: 3 }]]) }), other],
  ])('%s', ([, view, fix]) => {
    expect(positionProblems(view)).toMatchObject([{ code: 'consumers_ahead', fix }]);
  });
});
