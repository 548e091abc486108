import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { ServerLook, ServerSettings } from '../../../../src/domain/server.ts';
import { reserveWithSkip, type SkipWindow } from '../../../../src/domain/wal-skip.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { statusChange, wantedStatus } from '../../../../src/slots/plan/status.ts';
import { beyondAtPromotion, passingOf } from '../../../../src/slots/view/positions.ts';
import type { View } from '../../../../src/turn/view.ts';
import { actionsOf, after, aStatusWith } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aView,
  ceilingAtRest,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

const mebibyte = 2n ** 20n;
const limit = 32n * mebibyte;
const reserve = { until: ceilingAtRest, bytes: 48n * mebibyte };
const held = { ...reserve, limitBytes: limit, sinceWallMs: aView('alpha').nowWallMs };

function seen(name: 'alpha' | 'beta', settings: Partial<ServerSettings>, over: Partial<ServerLook> = {}): View {
  const usual = name === 'alpha' ? aPrimaryLook() : aStandbyLook();
  const look = { ...usual, settings: { ...usual.settings, maxSlotWalKeepBytes: limit, ...settings }, ...over };
  return after(aView(name), [
    { kind: 'keys', keys: someKeys({ index: 105 }) },
    { kind: 'look', startedAtMs: nowMs + 10, look },
  ]);
}
const reserves = (view: View): unknown => actionsOf(view, 'reserve_wal').map((action) => action.reserve);

describe('the reserve for skipped WAL', () => {
  const skipped = { currentLsn: ceilingAtRest + 1n };

  test('adds up over failovers, and not over repeated attempts', () => {
    const first = reserveWithSkip(undefined, 100n, 300n, 16);
    expect(reserveWithSkip(first, 150n, 300n, 16)).toEqual({ until: 300n, bytes: 216n });
    expect(reserveWithSkip(first, 400n, 500n, 16)).toEqual({ until: 500n, bytes: 332n });
  });

  test('lasts until every slot is past the skip', () => {
    const walReserve = { ...held, sinceWallMs: 0 };
    expect(reserves(seen('alpha', { walReserve }, skipped))).toEqual([]);
    const slots = [aLogicalSlot({ restartLsn: ceilingAtRest })];
    expect(reserves(seen('alpha', { walReserve }, { ...skipped, slots }))).toEqual([null]);
  });

  test('lasts until the end of an extended skip', () => {
    const beyond = 2n * ceilingAtRest;
    const skipWindow = { from: ceilingAtRest, beyond, slots: [], commits: 'none' } as const;
    const look = { currentLsn: beyond + 1n, skipWindow, slots: [aLogicalSlot({ restartLsn: ceilingAtRest })] };
    expect(reserves(seen('alpha', { walReserve: held }, look))).toEqual([{ ...reserve, until: beyond }]);
  });

  test('follows a change of the limit', () => {
    expect(reserves(seen('alpha', { walReserve: held, maxSlotWalKeepBytes: mebibyte }, skipped))).toEqual([reserve]);
    expect(reserves(seen('alpha', { walReserve: held, maxSlotWalKeepBytes: null }, skipped))).toEqual([null]);
  });

  test('expires if the promotion does not happen', () => {
    expect(reserves(seen('beta', { walReserve: held }))).toEqual([]);
    expect(reserves(seen('beta', { walReserve: { ...held, sinceWallMs: 0 } }))).toEqual([null]);
  });

  test('is published at once, and taken over by standbys', () => {
    expect(wantedStatus(seen('alpha', { walReserve: held }))?.extras?.walReserve).toEqual(reserve);
    const status = aStatusWith({ walReserve: reserve });
    expect(statusChange(aStatus(), status)).toBe('slots');
    const keys = someKeys({ index: 110, status: aKey(status) });
    expect(reserves(after(seen('beta', {}), [{ kind: 'keys', keys }]))).toEqual([reserve]);
  });

  test('is made ahead by a standby near its limit when the leader is gone', () => {
    const vacant = [{ kind: 'keys', keys: someKeys({ index: 110, leader: null }) }] as const;
    expect(reserves(seen('beta', {}))).toEqual([]);
    expect(reserves(after(seen('beta', {}), vacant))).toMatchObject([{ until: ceilingAtRest }]);
    expect(reserves(after(seen('beta', { maxSlotWalKeepBytes: 10n * limit }), vacant))).toEqual([]);
  });
});

test('a skip that would cost a slot is announced, and omitted', () => {
  const outlook = (view: View): unknown => [
    plan(view).problems.some(({ code }) => code === 'wal_skip_limited'),
    beyondAtPromotion(view),
  ];
  const privileges = { ...aStandbyLook().privileges, superuser: false };
  expect(outlook(seen('beta', { forbidsAlterSystem: true }))).toEqual([true, null]);
  expect(outlook(seen('beta', {}, { ignoresWalReserve: true }))).toEqual([true, null]);
  expect(outlook(seen('beta', { walKeepBytes: 10n * limit }, { ignoresWalReserve: true }))).toEqual([
    false,
    ceilingAtRest,
  ]);
  expect(outlook(seen('beta', {}, { privileges }))).toEqual([true, null]);
  expect(outlook(seen('beta', { maxSlotWalKeepBytes: 10n * limit }, { privileges }))).toEqual([false, ceilingAtRest]);
  expect(outlook(seen('beta', {}))).toEqual([false, ceilingAtRest]);
});

test('a skip that would fill the disk is announced, and shortened', () => {
  const outlook = (walFreeBytes: bigint): unknown => {
    const view = seen('beta', {}, { walFreeBytes });
    return [plan(view).problems.some(({ code }) => code === 'wal_skip_limited'), beyondAtPromotion(view)];
  };
  expect(outlook(200n * mebibyte)).toEqual([false, ceilingAtRest]);
  expect(outlook(64n * mebibyte)).toEqual([true, 0x5000n + 16n * mebibyte]);
  expect(outlook(32n * mebibyte)).toEqual([true, null]);
  const promoted = seen('alpha', {}, { timeline: 2, walFreeBytes: 64n * mebibyte });
  expect(passingOf(promoted)).toMatchObject({ kind: 'impossible', why: { code: 'skip_exceeds_disk' } });
});

test('WAL switches do not raise the ceiling', () => {
  const looks = [0n, 64n * mebibyte, 128n * mebibyte].map((paddingBytes) => ({
    kind: 'look' as const,
    startedAtMs: nowMs + 10,
    look: aPrimaryLook({ currentLsn: 0x5000n + paddingBytes, paddingBytes }),
  }));
  expect(wantedStatus(after(aView('alpha'), looks, 1_000))?.extras?.ceiling).toBe(ceilingAtRest + 128n * mebibyte);
});

test('a window that is not proved empty is a gap of the slots that were promoted', () => {
  const gaps = (commits: SkipWindow['commits'], slots = ['orders']): unknown => {
    const skipWindow = { from: 0x100n, beyond: 0x200n, slots, commits };
    return wantedSlotHistory(seen('alpha', {}, { skipWindow }))?.at(-1)?.gaps ?? [];
  };
  for (const commits of ['some', 'unknown'] as const)
    expect(gaps(commits)).toMatchObject([{ slot: 'orders', from: 0x100n, to: 0x200n }]);
  expect(gaps('none')).toEqual([]);
  expect(gaps('some', ['older'])).toEqual([]);
});
