import { describe, expect, test } from 'vitest';
import { beyondRequest, parseBeyond } from '../../../../src/commands/sites/beyond.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { noSlotRequests } from '../../../../src/domain/slot-requests.ts';
import { slotsOfDepartedClients } from '../../../../src/slots/plan/departed-clients.ts';
import { beyondAtPromotion } from '../../../../src/slots/view/positions.ts';
import { leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { after, statusKey } from '../../../support/situations.ts';
import { aKey, aPhysicalSlot, aPrimaryLook, aStandbyLook, nowMs, nowWallMs, someKeys } from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;
const end = 0x5000n;

describe('the WAL skip of a promoted site', () => {
  const skippedMiB = (silentMs: number, isDemoted = false, over: Partial<ClusterKeys> = {}): bigint => {
    const remote = { end, atWallMs: nowWallMs - silentMs, timeline: 1, catalogXmin: 700, isDemoted };
    const keys = managedKeys({ status: statusKey({ remote }), ...over });
    return (beyondAtPromotion(after(managed('beta'), [{ kind: 'keys', keys }], 0))! - end) / mebibyte;
  };

  test('grows with the silence, also for a leader that never heard the other site', () => {
    expect([500, 10_000, 3_600_000].map((ms) => skippedMiB(ms))).toEqual([32n, 320n, 1_024n]);
    expect(skippedMiB(10_000, true)).toBe(32n);
  });

  test('is extended by --beyond, for that promotion only', () => {
    const asked = (timeline: number, size: bigint): bigint =>
      skippedMiB(10_000, false, {
        slotRequests: aKey({ ...noSlotRequests, beyond: { timeline, lsn: end + size * mebibyte } }),
      });
    expect([asked(1, 5_000n), asked(1, 10n), asked(2, 5_000n)]).toEqual([5_000n, 320n, 320n]);
  });

  test('--beyond takes a position or a size, within a limit', () => {
    const lsnOf = (text: string): bigint => beyondRequest(someKeys(), parseBeyond(text)).lsn;
    expect(['1/A0', '500MB', '4GB'].map(lsnOf)).toEqual([
      0x1_0000_00a0n,
      end + 500n * mebibyte,
      end + 4_096n * mebibyte,
    ]);
    for (const text of ['', '12', '-1GB', '1/']) expect(() => lsnOf(text)).toThrow('--beyond takes a WAL position');
    expect(() => lsnOf('FF/0')).toThrow('at most 64 GB');
  });
});

describe('a declared physical slot with an xmin on a standby', () => {
  const west = aPhysicalSlot({ name: 'west', active: false, xmin: 700, restartLsn: end });
  const slots = new Map([['west', { type: 'physical' } as const]]);
  const standbyCluster = {
    host: 'far.test',
    port: 5432,
    primarySlotName: 'east',
    recovery: {},
    createReplicaMethods: [],
    followSlots: true,
  };
  const isDropped = (keys: Partial<ClusterKeys>, over: Partial<ServerLook> = {}, wasActive = false): boolean => {
    const receiver = { ...aStandbyLook().receiver!, sinceWallMs: nowWallMs - 20_000 };
    const look = aStandbyLook({ timeline: 2, slots: [west], receiver, ...over });
    const looks = [aPrimaryLook({ slots: [{ ...west, active: wasActive }] }), look];
    const view = managed('beta', { keys: managedKeys(keys), config: leadConfig({ standbyCluster }, { slots }) });
    const polls = looks.map((each) => ({ kind: 'look', startedAtMs: nowMs, look: each }) as const);
    return slotsOfDepartedClients(after(view, polls), look).length > 0;
  };
  const noted = (slot: string) => ({ slotRequests: aKey({ ...noSlotRequests, siteSlot: { timeline: 1, slot } }) });

  test('is recreated when its client streams from the leader', () => {
    const status = (active: boolean) => statusKey({ physical: new Map([['west', { ...west, active }]]) });
    expect([true, false].map((active) => isDropped({ status: status(active) }))).toEqual([true, false]);
  });

  test('stays if it is temporary', () => {
    expect(isDropped(noted('west'), { slots: [{ ...west, temporary: true }] })).toBe(false);
  });

  test('is recreated once its site is promoted, not before', () => {
    expect(isDropped(noted('west'))).toBe(true);
    expect(isDropped(noted('west'), { timeline: 1 })).toBe(false);
    expect(isDropped(noted('north'), {}, true)).toBe(false);
  });

  test('is recreated after a demotion by edit-config only if its client left at that moment', () => {
    expect(isDropped({}, {}, true)).toBe(true);
    expect(isDropped({}, {}, false)).toBe(false);
    expect(isDropped({}, { slots: [{ ...west, restartLsn: end + mebibyte }] }, true)).toBe(false);
  });
});
