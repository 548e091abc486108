import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { decodeStatus, encodeStatus } from '../../../../src/consul/codec/status.ts';
import { lackedOfSite, type StatusExtras } from '../../../../src/domain/cluster.ts';
import type { RemoteSlots } from '../../../../src/domain/remote-slots.ts';
import { statusChange, wantedStatus } from '../../../../src/slots/plan/status.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, membersKey } from '../../../support/lead.ts';
import { actionsOf, aFailure, after, aStatusWith, done, failuresOf, kindsOf } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aStandbyLook,
  nowMs,
  nowWallMs,
  sessionOf,
  systemIdentifier,
} from '../../../support/turns.ts';

const far = { host: 'far.test', port: 5433, primarySlotName: null, recovery: {}, createReplicaMethods: [] };
const config = leadConfig({ standbyCluster: { ...far, followSlots: false } });
const source = { member: 'standby_cluster', host: 'far.test', port: 5433, slot: null };
const question = { source, systemIdentifier, logsSnapshot: false };
const asked = { kind: 'read_remote_slots', question, links: new Map() } as const;
const slots: RemoteSlots = { timeline: 1, end: 0x5000n, logical: [], physical: new Map() };

/** `beta` leads the standby cluster. The remote primary answered so long ago; null = never. */
function leading(answeredMs: number | null, failures: View['failures'] = new Map()): View {
  const leader = aKey('beta', { createIndex: 20, modifyIndex: 30, session: sessionOf('beta') });
  const at = { atMs: nowMs - (answeredMs ?? 0), atWallMs: nowWallMs - (answeredMs ?? 0) };
  const remoteSlots = { slots, term: 30, ...at, bytesPerSecond: 0, held: null, links: new Map() };
  const view = managed('beta', {
    keys: managedKeys({ leader, members: membersKey('beta', 'gamma'), terms: null, status: null }),
    config,
    lead: { data: { remoteSlots: answeredMs === null ? null : remoteSlots } },
    look: aStandbyLook(),
  });
  return { ...view, failures };
}

describe('the leader of a standby cluster without follow_slots', () => {
  test('asks the remote primary every three seconds', () => {
    expect(actionsOf(leading(null), 'read_remote_slots')).toEqual([{ ...asked, links: expect.any(Map) as unknown }]);
    expect(kindsOf(leading(2_900))).not.toContain('read_remote_slots');
    expect(kindsOf(leading(3_000))).toContain('read_remote_slots');
  });

  test('publishes how far a demoted site has WAL, and nothing about slots', () => {
    expect(wantedStatus(leading(null))?.extras?.otherSite).toBeUndefined();
    const before = wantedStatus(leading(3_000))!;
    expect(before.extras).toMatchObject({ otherSite: { end: 0x5000n, isDemoted: false }, logical: new Map() });
    const wanted = wantedStatus(after(leading(3_000), [done(asked, { standbyEnd: 0x900_0000n }, 10, nowMs + 90)]))!;
    expect(wanted.extras).toMatchObject({ otherSite: { end: 0x900_0000n, isDemoted: true }, logical: new Map() });
    expect(wanted.extras?.remote).toBeUndefined();
    expect(lackedOfSite(wanted)).toBe(0x900_0000n - wanted.optime);
    expect(statusChange(before, wanted)).toBe('slots');
    expect(decodeStatus(encodeStatus(wanted), () => undefined)).toEqual(wanted);
  });

  test('seldom asks a server that does not let it in, and this is no problem', () => {
    const refused = (agoMs: number) => {
      const at = { sinceMs: nowMs - agoMs, lastAtMs: nowMs - agoMs };
      return leading(null, failuresOf([['read_remote_slots', aFailure({ sqlstate: '28000', ...at })]]));
    };
    expect(kindsOf(refused(59_000))).not.toContain('read_remote_slots');
    expect(plan(refused(59_000)).problems.map(({ code }) => code)).not.toContain('remote_slots');
    expect(kindsOf(refused(60_000))).toContain('read_remote_slots');
  });
});

test('a second site reserves WAL for the skip of a failover at the first', () => {
  const [until, segment] = [slots.end + 2n ** 27n, 2n ** 24n];
  const remote = { end: slots.end, atWallMs: nowWallMs, timeline: 1, catalogXmin: 700, isDemoted: false };
  const reserveAfter = (published: Partial<StatusExtras>, timeline: number, end: bigint, restartLsn = 0x2000n) => {
    const view = { ...leading(1_000), config: leadConfig({ standbyCluster: { ...far, followSlots: true } }) };
    const answer = {
      ...slots,
      timeline,
      end,
      logical: [{ ...aLogicalSlot(), twoPhase: false, restartLsn, invalidation: null }],
    };
    const { memory } = after(view, [done(asked, answer, 10, nowMs + 90)]);
    return wantedStatus({ ...view, memory: { ...memory, lastStatus: aStatusWith(published) } })?.extras?.walReserve;
  };
  const walReserve = { until, bytes: 2n ** 27n + segment };
  expect(reserveAfter({ remote }, 1, until)).toBeUndefined();
  expect(reserveAfter({ remote }, 2, slots.end + 100n)).toBeUndefined();
  expect(reserveAfter({ remote }, 2, until)).toEqual(walReserve);
  expect(reserveAfter({ remote, walReserve }, 2, until + segment)).toEqual(walReserve);
  const followed = { remote: { ...remote, timeline: 2, end: until }, walReserve };
  expect(reserveAfter(followed, 2, until)).toEqual(walReserve);
  expect(reserveAfter(followed, 2, until, until)).toBeUndefined();
});
