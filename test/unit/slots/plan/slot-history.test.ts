import { describe, expect, test } from 'vitest';
import type { SlotHistoryEntry } from '../../../../src/domain/cluster.ts';
import type { Ledger } from '../../../../src/domain/local.ts';
import type { Verdict } from '../../../../src/domain/slot.ts';
import { emptyLedger } from '../../../../src/postgres/files/ledger.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aConfig,
  actionsOf,
  after,
  done,
  failed,
  holdOf,
  kindsOf,
  statusKey,
  type Undated,
  withKeys,
} from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aView,
  because,
  nowMs,
  sessionOf,
  someKeys,
  systemIdentifier,
} from '../../../support/turns.ts';

const look = (over: Parameters<typeof aPrimaryLook>[0] = {}, atMs = nowMs + 10): Undated => ({
  kind: 'look',
  startedAtMs: atMs,
  look: aPrimaryLook(over),
});

/** `beta`, a standby with `orders`, after it was promoted to timeline 2 and holds the leader key. */
function promoted(verdict: Verdict | null, slots = [aLogicalSlot()], known = aLedger('beta')): View {
  const usual = aView('beta', { config: aConfig() });
  const asStandby = {
    timeline: 1,
    verdicts: verdict === null ? [] : [{ slot: 'orders', type: 'logical', verdict, position: 0x3000n } as const],
    published: new Map([['orders', 0x3000n]]),
    reached: 0x5000n,
  };
  const keys = someKeys({
    index: 110,
    leader: aKey('beta', { modifyIndex: 109, session: sessionOf('beta') }),
    members: new Map([['beta', someKeys().members.get('beta')!]]),
  });
  const before = { ...usual, ledger: known, memory: { ...usual.memory, asStandby } };
  return after(before, [look({ slots, timeline: 2 }), { kind: 'keys', keys }]);
}

const lastOf = (entries: readonly SlotHistoryEntry[] | null) => entries?.at(-1);

describe('the record of a promotion', () => {
  test('a ready slot leaves no gap', () => {
    const entry = lastOf(wantedSlotHistory(promoted({ kind: 'ready' })));
    expect(entry).toMatchObject({ timeline: 2, leader: 'beta', gaps: [] });
    expect(entry?.slots.map((slot) => slot.slot)).toEqual(['orders']);
  });

  test('nor does one whose consumer only waits for the standby list', () => {
    const reason = { code: 'gate_blocks', setting: 'synchronized_standby_slots', slots: ['beta'] } as const;
    expect(lastOf(wantedSlotHistory(promoted({ kind: 'not_ready', reason })))?.gaps).toEqual([]);
  });

  test('a look into the promotion, the old role on the new timeline, is no verdict', () => {
    const ready = { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n } as const;
    const asStandby = { timeline: 1, verdicts: [ready], published: new Map([['orders', 0x3000n]]), reached: 0x5000n };
    const usual = aView('beta', { config: aConfig() });
    const halfway = after({ ...usual, memory: { ...usual.memory, asStandby } }, [
      { kind: 'look', startedAtMs: nowMs + 10, look: aStandbyLook({ timeline: 2, receiver: null }) },
    ]);
    expect(halfway.verdicts).toMatchObject([{ slot: 'orders', verdict: { kind: 'not_ready' } }]);
    expect(halfway.memory.asStandby).toEqual(asStandby);
  });

  test('a copy stays ready for the record when its standby follows another one, until the leader publishes more WAL', () => {
    const members = new Map(someKeys().members).set('gamma', aKey(aMember('gamma'), { session: sessionOf('gamma') }));
    const ready = { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n } as const;
    const usual = withKeys('beta', { members }, { config: aConfig() });
    const { optime } = usual.consul.keys!.status!.value!;
    const direct = after(usual, [{ kind: 'look', startedAtMs: nowMs + 5, look: aStandbyLook() }]);
    expect(direct.memory.asStandby).toMatchObject({ verdicts: [ready], directOptime: optime });

    const receiver = { ...aStandbyLook().receiver!, senderHost: 'gamma.test' };
    const repointed = after(direct, [{ kind: 'look', startedAtMs: nowMs + 10, look: aStandbyLook({ receiver }) }]);
    expect(repointed.verdicts).toMatchObject([{ verdict: { kind: 'not_ready' } }]);
    expect(repointed.memory.asStandby?.verdicts).toMatchObject([ready]);

    const keys = someKeys({ index: 120, members, status: statusKey({}, { optime: optime + 8n }) });
    expect(after(repointed, [{ kind: 'keys', keys }]).memory.asStandby?.verdicts).toMatchObject([
      { verdict: { kind: 'not_ready' } },
    ]);
  });

  test('a slot that was not proved usable may have lost everything from its position on', () => {
    const entry = lastOf(wantedSlotHistory(promoted({ kind: 'not_ready', reason: because('no snapshot') })));
    expect(entry?.gaps).toEqual([
      {
        slot: 'orders',
        from: 0x3000n,
        to: null,
        why: 'it had not been verified as usable when its server was promoted: no snapshot',
        isUnproved: true,
      },
    ]);
    expect(entry?.lossId).toBeDefined();
  });

  test('a two_phase_at that could not be read proves no loss, unlike one that differs', () => {
    const isUnproved = (until: bigint | null) => {
      const view = promoted({ kind: 'not_ready', reason: { code: 'two_phase_at_differs', until } });
      return lastOf(wantedSlotHistory(view))?.gaps.map((gap) => gap.isUnproved === true);
    };
    expect([isUnproved(null), isUnproved(0x2800n)]).toEqual([[true], [false]]);
  });

  test('what a consumer read of the old timeline after the two had parted is no part of the new one', () => {
    const view = promoted({ kind: 'ready' }, []);
    const history = { timeline: 2, switches: [{ timeline: 1, lsn: 0x2800n, reason: 'no recovery target specified' }] };
    const parted: View = { ...view, local: { ...view.local, history } };
    const gaps = lastOf(wantedSlotHistory(parted))?.gaps;
    expect(gaps).toMatchObject([{ slot: 'orders', from: 0x2800n, to: null }]);
  });

  test('a slot that was ahead has lost what lies between', () => {
    const entry = lastOf(
      wantedSlotHistory(
        promoted({ kind: 'ahead', reason: because('at 0/3800') }, [aLogicalSlot({ confirmedFlushLsn: 0x3800n })]),
      ),
    );
    expect(entry?.gaps).toMatchObject([{ slot: 'orders', from: 0x3000n, to: 0x3800n }]);
  });

  test('a slot that somebody has made anew before its server was looked at has lost what lies between', () => {
    const slots = [aLogicalSlot({ confirmedFlushLsn: 0x4800n, identity: 'orders#2' })];
    const ledger = aLedger('beta');
    const orders = { ...ledger.slots.get('orders')!, identity: 'orders#1' };
    const known = { ...ledger, slots: new Map([['orders', orders]]) };
    const entry = lastOf(wantedSlotHistory(promoted({ kind: 'ready' }, slots, known)));
    const why = 'it was dropped and recreated on the primary';
    expect(entry?.gaps).toEqual([{ slot: 'orders', from: 0x3000n, to: 0x4800n, why }]);
    const same = slots.map((slot) => ({ ...slot, identity: 'orders#1' }));
    expect(lastOf(wantedSlotHistory(promoted({ kind: 'ready' }, same, known)))?.gaps).toEqual([]);
  });

  test('a slot that is missing is lost, recorded once and not made anew', () => {
    const view = promoted({ kind: 'not_ready', reason: because('not on this standby yet') }, []);
    const entry = lastOf(wantedSlotHistory(view));
    expect(entry?.gaps).toEqual([
      { slot: 'orders', from: 0x3000n, to: null, why: 'it was not on the server that was promoted' },
    ]);
    expect(kindsOf(view)).toContain('publish_slot_history');
    expect(kindsOf(view)).not.toContain('create_logical_slot');
  });

  test('a slot that was invalidated by what was replayed last has lost everything, ready as it was', () => {
    const slots = [aLogicalSlot({ invalidation: 'rows_removed' })];
    const entry = lastOf(wantedSlotHistory(promoted({ kind: 'ready' }, slots)));
    expect(entry?.gaps).toEqual([
      { slot: 'orders', from: 0x3000n, to: null, why: 'PostgreSQL invalidated it: rows_removed' },
    ]);
  });

  test('once written it is not written again', () => {
    const view = promoted({ kind: 'not_ready', reason: because('not on this standby yet') }, []);
    const action = actionsOf(view, 'publish_slot_history')[0]!;
    const keys = { ...view.consul.keys!, index: 120, slotHistory: aKey(action.slotHistory, { modifyIndex: 120 }) };
    const written = after(view, [done(action, { createIndex: 120, modifyIndex: 120 }), { kind: 'keys', keys }]);
    expect(wantedSlotHistory(written)).toBeNull();
    expect(actionsOf(written, 'publish_status')[0]?.status.extras?.lost.has('orders')).toBe(true);
  });

  test('of a run of the agent that did not see it is made from what the earlier run has told', () => {
    const former = aMember('beta', {
      slots: new Map([
        [
          'orders',
          {
            slot: 'orders',
            type: 'logical',
            verdict: { kind: 'not_ready', reason: because('no snapshot') },
            position: 0x2000n,
          },
        ],
      ]),
    });
    const keys = someKeys({
      index: 110,
      leader: aKey('beta', { modifyIndex: 109, session: sessionOf('beta') }),
      members: new Map([['beta', aKey(former, { session: 'former' })]]),
    });
    const started = aView('beta', { config: aConfig() });
    const blank = { ...started, consul: { ...started.consul, keys: null }, local: { ...started.local, look: null } };
    const view = after(blank, [{ kind: 'keys', keys }, look({ slots: [aLogicalSlot()], timeline: 2 })]);
    const entry = lastOf(wantedSlotHistory(view));
    expect(entry?.slots).toMatchObject([{ slot: 'orders', position: 0x2000n }]);
    expect(entry?.gaps).toMatchObject([
      { slot: 'orders', from: 0x3000n, to: null, why: expect.stringMatching(/no snapshot/) as string },
    ]);
    const action = actionsOf(view, 'publish_slot_history')[0]!;
    const next = { ...keys, index: 120, slotHistory: aKey(action.slotHistory, { modifyIndex: 120 }) };
    const written = after(view, [done(action, { createIndex: 120, modifyIndex: 120 }), { kind: 'keys', keys: next }]);
    expect(wantedSlotHistory(written)).toBeNull();
  });

  test('of an agent that began when nobody led is made from what the last leader has published', () => {
    const started = aView('beta', { config: aConfig() });
    const blank = { ...started, consul: { ...started.consul, keys: null }, local: { ...started.local, look: null } };
    const unled = someKeys({ index: 110, leader: null, members: new Map() });
    const led = { ...unled, index: 120, leader: aKey('beta', { modifyIndex: 119, session: sessionOf('beta') }) };
    const standby = aStandbyLook({ slots: [aLogicalSlot()], receivedLsn: 0x2000n, replayedLsn: 0x2000n });
    const view = after(blank, [
      { kind: 'keys', keys: unled },
      { kind: 'look', startedAtMs: nowMs + 10, look: standby },
      { kind: 'keys', keys: led },
      look({ slots: [aLogicalSlot()], timeline: 2 }, nowMs + 20),
    ]);
    expect(view.memory.promotion?.before).toMatchObject({
      reached: 0x2000n,
      published: new Map([['orders', 0x3000n]]),
    });
  });

  test('a demotion before it was written takes it back', () => {
    const view = after(promoted({ kind: 'ready' }), [{ kind: 'look', startedAtMs: nowMs + 500, look: aStandbyLook() }]);
    expect(view.memory.promotion).toBeNull();
  });
});

describe('a slot that was made anew on the primary', () => {
  /** The leader with `orders` declared, which looks again and again. */
  const leader = (): View =>
    after(aView('alpha', { config: aConfig() }), [
      { kind: 'keys', keys: someKeys({ config: aKey(aConfig()) }) },
      look(),
    ]);
  const gone = look({ slots: [aPhysicalSlot()] });
  const again = look({ slots: [aPhysicalSlot(), aLogicalSlot({ confirmedFlushLsn: 0x4800n, restartLsn: 0x4700n })] });
  const building = look({ slots: [aPhysicalSlot(), aLogicalSlot({ confirmedFlushLsn: null, active: true })] });
  const loss = { slot: 'orders', from: 0x3000n, to: 0x4800n, why: 'it was dropped and recreated on the primary' };
  const drop = { gaps: [], drops: [{ slot: 'orders', state: 'vanished', from: 0x3000n, to: 0x4800n }] };
  const recorded = (view: View): View => {
    const keys = { ...view.consul.keys!, index: 130, slotHistory: aKey(wantedSlotHistory(view)) };
    return after(view, [{ kind: 'keys', keys }]);
  };

  test('is recorded as a drop, not as a gap', () => {
    expect(lastOf(wantedSlotHistory(after(leader(), [gone, again])))).toMatchObject(drop);
  });

  test.for([
    ['declared', { declared: ['orders'] }],
    ['lost', { lost: new Map([['orders', { from: 0x3000n, why: 'it was invalidated', atWallMs: 0 }]]) }],
  ] as const)('leaves a gap from the last position to the first new one if the slot was %s', ([, more]) => {
    const view = after(leader(), [gone, again]);
    const status = view.memory.lastStatus!;
    const lastStatus = { ...status, extras: { ...status.extras!, ...more } };
    expect(lastOf(wantedSlotHistory({ ...view, memory: { ...view.memory, lastStatus } }))?.gaps).toEqual([loss]);
  });

  test('is recorded also when making it takes longer than a look', () => {
    expect(lastOf(wantedSlotHistory(after(leader(), [gone, building, building, again])))).toMatchObject(drop);
  });

  const otherSlots = [
    aPhysicalSlot(),
    aLogicalSlot({ confirmedFlushLsn: 0x4800n, restartLsn: 0x4700n, identity: 'orders#2' }),
  ];
  const other = look({ slots: otherSlots });

  test('is recognised by what it is, not by its name: between two looks, and while the agent was down', () => {
    expect(lastOf(wantedSlotHistory(after(leader(), [other])))).toMatchObject(drop);
    const remembered = aLedger('alpha');
    const orders = { ...remembered.slots.get('orders')!, identity: 'orders#1' };
    const started = aView('alpha', { config: aConfig(), ledger: null, savedLedger: null });
    const informed = after({ ...started, local: { ...started.local, look: null } }, [
      { kind: 'keys', keys: someKeys({ config: aKey(aConfig()) }) },
      other,
      { kind: 'ledger', ledger: { ...remembered, slots: new Map([['orders', orders]]) } },
    ]);
    const view = after(informed, [other]);
    for (const each of [informed, view]) expect(lastOf(wantedSlotHistory(each))).toMatchObject(drop);
    // Until the cluster has been told, the agent's next run must be able to tell as well.
    expect(view.ledger?.slots.get('orders')?.identity).toBe('orders#1');
    const { status } = actionsOf(recorded(view), 'publish_status')[0]!;
    const told = after(view, [{ kind: 'keys', keys: someKeys({ status: aKey(status) }) }, other]);
    expect(told.ledger?.slots.get('orders')?.identity).toBe('orders#2');
  });

  /** The next run of the agent of alpha finds a primary that was promoted to timeline 2 meanwhile, with `orders`. */
  const nextRun = (ledger: Ledger): View => {
    const started = aView('alpha', { config: aConfig(), ledger: null, savedLedger: null });
    return after({ ...started, local: { ...started.local, look: null } }, [
      { kind: 'keys', keys: someKeys({ config: aKey(aConfig()) }) },
      look({ slots: otherSlots, timeline: 2 }),
      { kind: 'ledger', ledger },
    ]);
  };

  test('is a new one where the ledger lacks it, or has where it began: the cluster was never told', () => {
    const gapsOf = (ledger: Ledger) => lastOf(wantedSlotHistory(nextRun(ledger)))?.gaps;
    expect(gapsOf(aLedger('alpha', { slots: new Map() }))).toEqual([loss]);
    const noted = { ...aLedger('alpha').slots.get('orders')!, incarnation: 0x4800n, identity: 'orders#2' };
    expect(gapsOf(aLedger('alpha', { slots: new Map([['orders', noted]]) }))).toEqual([loss]);
    // A ledger that has just been begun lacks everything.
    expect(gapsOf(emptyLedger({ member: 'alpha', systemIdentifier }))).toEqual([]);
  });

  test('is noted before the cluster is told of it', () => {
    const view = recorded(after(leader(), [other]));
    expect(kindsOf(view)).toContain('publish_status');
    const unsaved = { ...view, savedLedger: aLedger('alpha', { slots: new Map() }) };
    expect(kindsOf(unsaved)).not.toContain('publish_status');
    const [save] = actionsOf(unsaved, 'save_ledger');
    expect(kindsOf(after(unsaved, [failed(save!)]))).toContain('publish_status');
  });

  test('is not taken for what the ledger knew by a run that never reads anything from Consul', () => {
    const remembered = aLedger('alpha');
    const orders = { ...remembered.slots.get('orders')!, identity: 'orders#1' };
    const started = aView('alpha', { config: null, ledger: null, savedLedger: null });
    const cutOff = { ...started, local: { ...started.local, look: null }, consul: { ...started.consul, keys: null } };
    const ledger = { ...remembered, slots: new Map([['orders', orders]]) };
    const view = after(cutOff, [other, { kind: 'ledger', ledger }, other, gone]);
    expect(view.ledger?.slots.get('orders')?.identity).toBe('orders#1');
  });

  test('is not told of in the status before its gap is on record, also when recording it fails', () => {
    const view = after(leader(), [other]);
    const [record] = actionsOf(view, 'publish_slot_history');
    const refused = after(view, [failed(record!), look({ slots: otherSlots }, view.nowMs + 200)]);
    expect(kindsOf(refused)).not.toContain('publish_slot_history');
    for (const each of [view, refused]) {
      expect(kindsOf(each)).not.toContain('publish_status');
      expect(holdOf(each, 'status')).toContain('slot_history');
    }
    expect(kindsOf(recorded(refused))).toContain('publish_status');
  });

  test('is a new one where the promoted standby had none, also when it was made before the first look', () => {
    const ledger = aLedger('beta', { slots: new Map() });
    const standby = after(aView('beta', { config: aConfig(), ledger, savedLedger: ledger }), [
      { kind: 'look', startedAtMs: nowMs + 50, look: aStandbyLook({ slots: [] }) },
    ]);
    const promoted = after(standby, [look({ slots: otherSlots, timeline: 2 }, nowMs + 500)]);
    expect(promoted.memory.firstPositions.get('orders')).toBe(0x4800n);
  });

  test('whose identity cannot be looked at is taken for the same', () => {
    const unseen = look({ slots: [aPhysicalSlot(), aLogicalSlot({ confirmedFlushLsn: 0x4800n, identity: null })] });
    expect(wantedSlotHistory(after(leader(), [unseen]))).toBeNull();
  });

  test('has an incarnation of its own that stays the same while it moves', () => {
    const moved = look({ slots: [aLogicalSlot({ confirmedFlushLsn: 0x4900n })] });
    const view = recorded(after(leader(), [gone, building, again, moved]));
    expect(actionsOf(view, 'publish_status')[0]?.status.extras?.logical.get('orders')?.incarnation).toBe(0x4800n);
  });

  test('a slot that only moved leaves none', () => {
    const moved = look({ slots: [aPhysicalSlot(), aLogicalSlot({ confirmedFlushLsn: 0x4900n })] });
    expect(wantedSlotHistory(after(leader(), [moved]))).toBeNull();
  });

  test('after PostgreSQL invalidated it: shown, recorded, and dropped for a new one only when asked to', () => {
    const dead = look({ slots: [aPhysicalSlot(), aLogicalSlot({ invalidation: 'wal_removed' })] });
    const invalidated = (config: ReturnType<typeof aConfig>): View =>
      after(aView('alpha', { config }), [
        { kind: 'keys', keys: someKeys({ config: aKey(config) }) },
        dead,
        { kind: 'ledger', ledger: aLedger('alpha', { slots: new Map() }) },
      ]);
    const kept = invalidated(aConfig());
    expect(kept.verdicts).toMatchObject([{ slot: 'orders', verdict: { kind: 'lost' } }]);
    const lost = { slot: 'orders', from: 0x3000n, to: null, why: 'PostgreSQL invalidated it: wal_removed' };
    expect(lastOf(wantedSlotHistory(kept))?.gaps).toEqual([lost]);
    expect(kindsOf(kept)).not.toContain('drop_slot');
    const recreating = invalidated(aConfig({}, { recreateLost: true }));
    expect(kindsOf(recreating)).not.toContain('drop_slot');
    const [record] = actionsOf(recreating, 'publish_slot_history');
    const keys = { ...recreating.consul.keys!, index: 130, slotHistory: aKey(record!.slotHistory) };
    expect(actionsOf(after(recreating, [{ kind: 'keys', keys }]), 'drop_slot')).toMatchObject([{ slot: 'orders' }]);
  });

  test('is made by slotkeeper only when asked to, and only after the loss is on record', () => {
    const recreate = aConfig({}, { recreateLost: true });
    const lost = new Map([['orders', { from: 0x3000n, why: 'it was dropped on the primary', atWallMs: 0 }]]);
    const situation = (config: View['config'], slotHistory: readonly SlotHistoryEntry[]) => {
      const keys = someKeys({
        status: statusKey({ logical: new Map(), lost }),
        slotHistory: aKey(slotHistory),
        config: aKey(config),
      });
      const view = withKeys('alpha', keys, { config });
      return after(view, [{ kind: 'keys', keys }, gone]);
    };
    const record = {
      timeline: 1,
      leader: 'alpha',
      timestamp: '2026-01-02T03:04:05.000Z',
      slots: [],
      gaps: [{ slot: 'orders', from: 0x3000n, to: null, why: 'it was dropped on the primary' }],
    };
    expect(kindsOf(situation(aConfig(), [record]))).not.toContain('create_logical_slot');
    expect(kindsOf(situation(recreate, []))).not.toContain('create_logical_slot');
    expect(kindsOf(situation(recreate, []))).toContain('publish_slot_history');
    expect(kindsOf(situation(recreate, [record]))).toContain('create_logical_slot');
  });
});
