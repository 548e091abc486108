import * as fc from 'fast-check';
import type { FailoverSlotsConfig } from '../../src/domain/config.ts';
import type { Slot } from '../../src/domain/slot.ts';
import type { View } from '../../src/turn/view.ts';
import { anyView, clusterKeys, configs, lostFrom, lsn, maybe, statuses, usually, views } from './arbitrary-view.ts';
import { aLogicalSlot, aPhysicalSlot } from './turns.ts';

// Views near one situation each. Most actions need a dozen conditions at once, which `anyView` almost never meets.

/** Three of four Views are of these kinds. */
export function mostly(...kinds: readonly fc.Arbitrary<View>[]): fc.Arbitrary<View> {
  return fc.oneof({ arbitrary: fc.oneof(...kinds), weight: 3 }, { arbitrary: anyView, weight: 1 });
}

const followed = ['orders', 'sales'];

/** A status of the current leader that lists both slots. */
function following(over: Parameters<typeof statuses>[0] = {}): ReturnType<typeof statuses> {
  return statuses({
    logical: fc.constant(followed),
    positions: fc.record({ orders: lsn, sales: lsn }),
    lost: fc.constant([]),
    ...over,
  });
}

function logical(name: string, synced: fc.Arbitrary<boolean> = maybe()): fc.Arbitrary<Slot> {
  return fc
    .record({
      confirmedFlushLsn: lsn,
      active: maybe(),
      invalidation: fc.constantFrom(null, null, 'wal_removed'),
      synced,
    })
    .map((over) => aLogicalSlot({ ...over, name, failover: over.synced }));
}

/** Each of these slots is there or not. */
function someOf(...slots: readonly fc.Arbitrary<Slot>[]): fc.Arbitrary<Slot[]> {
  return fc
    .tuple(...slots.map((slot) => fc.option(slot, { freq: 2 })))
    .map((all) => all.filter((slot) => slot !== null));
}

const template = fc
  .constantFrom(0x1000n, 0x2000n)
  .map((confirmedFlushLsn) => aLogicalSlot({ name: 'slotkeeper_template_shop', confirmedFlushLsn }));
const physical = fc.constant(aPhysicalSlot({ name: 'archive', active: false }));

const standby = {
  self: fc.constant('beta'),
  server: fc.constant('good'),
  keys: clusterKeys({ status: following(), turn: usually<'alpha' | 'beta' | 'gamma' | null>('beta', 'gamma', null) }),
  slots: someOf(logical('orders'), logical('sales'), logical('leftover'), physical, template),
};

/** A standby that follows slots, on any version. */
export const followerViews: fc.Arbitrary<View> = views(standby);

/** A standby that copies slots from a template. */
export const templateViews: fc.Arbitrary<View> = views({
  ...standby,
  versionNum: fc.constantFrom(160_010, 170_010),
  slots: someOf(logical('orders'), template),
});

/** A standby that needs a restart to get a slot. */
export const fileCopyViews: fc.Arbitrary<View> = views({ ...standby, versionNum: fc.constant(150_018) });

/** A standby on PostgreSQL 17, whose primary has marked slots for native synchronisation. */
export const nativeViews: fc.Arbitrary<View> = views({
  ...standby,
  versionNum: fc.constant(170_010),
  native: usually(true, false),
  keys: clusterKeys({ status: following({ marked: fc.subarray(followed, { minLength: 1 }) }) }),
  slots: someOf(logical('orders', fc.boolean()), logical('sales', fc.boolean()), template),
});

/** A member whose server lane is in use. */
export const busyViews: fc.Arbitrary<View> = views({ ...standby, busy: fc.constant(true) });

const primary = { self: fc.constant('alpha'), server: fc.constant('good') };

/** A primary with slots, for which a standby may wait. */
export const leaderViews: fc.Arbitrary<View> = views({
  ...primary,
  versionNum: fc.constantFrom(160_010, 170_010),
  config: configs({ method: fc.constantFrom<FailoverSlotsConfig['method'][]>('auto', 'native') }),
  keys: clusterKeys({ status: following(), betaWaits: usually(true, false) }),
  slots: someOf(logical('orders'), logical('sales'), physical, template),
});

const lossOrAnother = fc.constantFrom(lostFrom, lostFrom, 0x1000n, null);

/** A primary that has lost a declared slot. The loss may be on record, and an operator may have accepted it. */
export const lossViews: fc.Arbitrary<View> = views({
  ...primary,
  config: configs({ names: fc.constant(followed) }),
  keys: clusterKeys({
    status: statuses({ logical: fc.constant([]), lost: fc.constant(followed) }),
    recordedFrom: lossOrAnother,
    acceptedFrom: lossOrAnother,
  }),
  slots: someOf(logical('sales')),
});
