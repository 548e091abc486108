import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Member, PhysicalSlotReport, StatusExtras } from '../../../../src/domain/cluster.ts';
import type { Reason } from '../../../../src/domain/reason.ts';
import type { RemoteReport } from '../../../../src/domain/remote-slots.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { ownLink, protectionOf } from '../../../../src/slots/view/chain.ts';
import type { View } from '../../../../src/turn/view.ts';
import { statusKey } from '../../../support/situations.ts';
import { aKey, aMember, aSelf, aStandbyLook, aView, nowMs, nowWallMs, someKeys } from '../../../support/turns.ts';

const usual = aView('beta', { verdicts: [] });

function aLink(over: Partial<PhysicalSlotReport> = {}): PhysicalSlotReport {
  return { restartLsn: 0x4000n, xmin: 700, catalogXmin: 700, active: true, ...over };
}

/** A standby that streams from `upstream` through a slot with its own name. */
function standby(name: string, upstream: string, keys: ClusterKeys | null): View {
  const { settings, receiver } = aStandbyLook();
  const look: ServerLook = aStandbyLook({
    settings: { ...settings, primarySlotName: name },
    receiver: { ...receiver!, senderHost: `${upstream}.test`, slotName: name },
  });
  return { ...usual, self: aSelf(name), consul: { ...usual.consul, keys }, local: { ...usual.local, look } };
}

function belowPrimary(status: Partial<StatusExtras> = {}): View {
  return standby('beta', 'alpha', someKeys({ status: statusKey(status) }));
}

type MemberExtras = NonNullable<Member['extras']>;

function memberKey(name: string, extras: Partial<MemberExtras>) {
  const member = aMember(name);
  return aKey({ ...member, extras: { ...member.extras!, ...extras } }, { modifyIndex: 41, session: name });
}

/** `gamma` streams from `beta`, which streams from the primary. */
function cascaded(beta: Partial<MemberExtras> = {}, status: Partial<StatusExtras> = {}): View {
  const key = memberKey('beta', { physical: new Map([['gamma', aLink()]]), ...beta });
  const members = new Map(someKeys().members).set('beta', key);
  return standby('gamma', 'beta', someKeys({ members, status: statusKey(status) }));
}

function aRemote(over: Partial<RemoteReport> = {}): RemoteReport {
  return { end: 0x5000n, atWallMs: nowWallMs, timeline: 1, catalogXmin: 700, isDemoted: false, ...over };
}

function standbyLeader(remote: Partial<RemoteReport> = {}): View {
  return standby('alpha', 'remote', someKeys({ status: statusKey({ remote: aRemote(remote) }) }));
}

const linkOf = (slot: string, over: Partial<PhysicalSlotReport>) => ({ physical: new Map([[slot, aLink(over)]]) });

describe('catalog rows are protected', () => {
  test.each<[string, View]>([
    ['below the primary', belowPrimary()],
    ['in a cascade', cascaded()],
    ['on the leader of a standby cluster', standbyLeader()],
  ])('%s, if every link holds them', (_, view) => {
    expect(protectionOf(view, 700)).toEqual({ kind: 'protected', confirmed: true });
  });

  test("in a cascade without confirmation, until the primary has seen the upstream's report", () => {
    expect(protectionOf(cascaded({}, { membersIndex: 40 }), 700)).toEqual({ kind: 'protected', confirmed: false });
    expect(protectionOf(cascaded({}, { membersIndex: 41 }), 700)).toEqual({ kind: 'protected', confirmed: true });
  });

  test.each<[string, boolean, View]>([
    ['the primary', true, belowPrimary()],
    ['an upstream standby', false, cascaded()],
    ['the remote primary', false, standbyLeader()],
  ])('just after an older copy has arrived, a later `status` confirms the link to %s: %s', (_, confirmed, view) => {
    const memory = { ...view.memory, olderCopy: { atMs: nowMs, lsn: 0x4fffn } };
    expect(protectionOf({ ...view, memory }, 700)).toEqual({ kind: 'protected', confirmed });
  });

  test('over at most 16 links', () => {
    const protectionOver = (links: number) => {
      const members = new Map(someKeys().members);
      for (let at = 1; at < links; at += 1) {
        const upstream = at === 1 ? 'alpha' : `node${at - 1}`;
        members.set(`node${at}`, memberKey(`node${at}`, { upstream, ...linkOf(`node${at + 1}`, {}) }));
      }
      const keys = someKeys({ members, status: statusKey(linkOf('node1', {})) });
      return protectionOf(standby(`node${links}`, `node${links - 1}`, keys), 700);
    };
    expect(protectionOver(16).kind).toBe('protected');
    expect(protectionOver(17)).toEqual({ kind: 'unprotected', why: { code: 'circular_replication' } });
  });
});

describe('catalog rows are not protected', () => {
  const unknown: Reason = { code: 'primary_status_unknown' };
  const onPrimary = { slot: 'beta', upstream: 'alpha' };
  const onStandby = { slot: 'gamma', upstream: 'beta' };
  const onRemote = { slot: 'alpha', upstream: 'the remote primary' };

  test.each<[string, View, Reason]>([
    ['Consul has not been read', standby('beta', 'alpha', null), unknown],
    ['the server has not been polled', { ...usual, local: { ...usual.local, look: null } }, unknown],
    ['there is no leader', standby('beta', 'alpha', someKeys({ leader: null })), unknown],
    ['the upstream is no member', standby('beta', 'other', someKeys()), { code: 'upstream_unknown', member: 'beta' }],
    [
      'a standby holds the leader key outside a standby cluster',
      standby('alpha', 'other', someKeys()),
      { code: 'upstream_unknown', member: 'alpha' },
    ],
    [
      'the primary lacks the physical slot',
      belowPrimary({ physical: new Map() }),
      { code: 'no_feedback_received', ...onPrimary, isMissing: true },
    ],
    [
      'the slot on the primary has received no feedback',
      belowPrimary(linkOf('beta', { catalogXmin: null })),
      { code: 'no_feedback_received', ...onPrimary },
    ],
    [
      'the slot on the primary is invalidated',
      belowPrimary(linkOf('beta', { invalidation: 'idle_timeout' })),
      { code: 'link_invalidated', ...onPrimary, by: 'idle_timeout' },
    ],
    [
      'the upstream standby reports no such slot',
      cascaded({ physical: new Map() }),
      { code: 'no_feedback_received', ...onStandby },
    ],
    [
      'the upstream standby sends no feedback',
      cascaded({ hotStandbyFeedback: false }),
      { code: 'no_feedback_received', ...onStandby },
    ],
    [
      'the upstream standby streams without a slot',
      cascaded({ primarySlotName: null }),
      { code: 'no_physical_slot', member: 'beta' },
    ],
    [
      "the upstream standby's own upstream is unknown",
      cascaded({ upstream: null }),
      { code: 'upstream_unknown', member: 'beta' },
    ],
    [
      "the upstream standby's own link holds only newer rows",
      cascaded({}, linkOf('beta', { catalogXmin: 701 })),
      { code: 'link_protects_less', ...onPrimary, from: 701 },
    ],
    [
      'the remote primary has received no feedback',
      standbyLeader({ catalogXmin: null }),
      { code: 'no_feedback_received', ...onRemote },
    ],
    [
      'the remote primary holds only newer rows',
      standbyLeader({ catalogXmin: 701 }),
      { code: 'link_protects_less', ...onRemote, from: 701 },
    ],
    [
      'the remote primary holds them, but the standby leader does not',
      belowPrimary({ remote: aRemote(), ...linkOf('beta', { catalogXmin: 701 }) }),
      { code: 'link_protects_less', ...onPrimary, from: 701 },
    ],
  ])('if %s', (_, view, why) => {
    expect(protectionOf(view, 700)).toEqual({ kind: 'unprotected', why });
  });
});

describe("the report on a standby's own link", () => {
  const linkIn = (view: View) => ownLink(view, view.local.look!);

  test.each<[string, View]>([
    ['`status` below the primary', belowPrimary(linkOf('beta', { catalogXmin: 650 }))],
    ["the upstream's member key in a cascade", cascaded(linkOf('gamma', { catalogXmin: 650 }))],
    ['the remote primary on a standby leader', standbyLeader({ catalogXmin: 650 })],
    ['`status` below a standby leader', belowPrimary({ remote: aRemote(), ...linkOf('beta', { catalogXmin: 650 }) })],
  ])('comes from %s', (_, view) => {
    expect(linkIn(view)?.catalogXmin).toBe(650);
  });

  test.each<[string, View]>([
    ['Consul has not been read', standby('beta', 'alpha', null)],
    ['the upstream is no member', standby('beta', 'other', someKeys())],
    ['a standby holds the leader key outside a standby cluster', standby('alpha', 'other', someKeys())],
    ['the upstream lacks the slot', belowPrimary({ physical: new Map() })],
    ['the slot is invalidated', belowPrimary(linkOf('beta', { invalidation: 'wal_removed' }))],
    ['the remote primary has never answered', standbyLeader({ atWallMs: 0, catalogXmin: null })],
    ["the standby leader's own link protects nothing", belowPrimary({ remote: aRemote({ catalogXmin: null }) })],
  ])('is unknown if %s', (_, view) => {
    expect(linkIn(view)).toBeNull();
  });
});
