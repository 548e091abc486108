import type { LogicalSlotReport } from '../../src/domain/cluster.ts';
import type { LogicalSlot } from '../../src/domain/slot.ts';
import type { View } from '../../src/turn/view.ts';
import { aConfig, declared, statusKey } from './situations.ts';
import { aKey, aLedger, aLogicalReport, aLogicalSlot, aView, someKeys } from './turns.ts';

export interface ManySlots {
  readonly member: 'alpha' | 'beta';
  readonly versionNum?: number;
  readonly slot?: Partial<LogicalSlot>;
  readonly report?: Partial<LogicalSlotReport>;
  /** `half`: every second slot is missing on this server. */
  readonly present?: 'half';
  readonly declared?: 'none';
  readonly published?: 'none';
}

export function slotNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `slot_${String(index).padStart(4, '0')}`);
}

/** A member's View of a cluster with `count` logical slots. `wrap` is applied to every object that describes one slot. */
export function withManySlots(
  count: number,
  situation: ManySlots,
  wrap = <T extends object>(each: T): T => each,
): View {
  const { member, versionNum = 160_004 } = situation;
  const names = slotNames(count);
  const each = <T>(value: () => T, which?: 'none'): ReadonlyMap<string, T> =>
    new Map(which === 'none' ? [] : names.map((name) => [name, value()]));
  const usual = aView(member);
  const look = usual.local.look!;
  const slots = names
    .filter((_, index) => situation.present !== 'half' || index % 2 === 0)
    .map((name) => wrap(aLogicalSlot({ name, ...situation.slot })));
  const config = aConfig({ slots: each(() => wrap({ ...declared }), situation.declared) });
  const status = statusKey(
    { logical: each(() => wrap(aLogicalReport(situation.report)), situation.published), declared: wrap([...names]) },
    { slots: each(() => 0x3000n, situation.published) },
  );
  const ledger = aLedger(member, {
    slots: each(() => wrap({ ...usual.ledger!.slots.get('orders')!, made: situation.published !== 'none' })),
    clusterSlots: wrap([...names]),
  });
  return aView(member, {
    config,
    consul: { ...usual.consul, keys: someKeys({ status, config: aKey(config, { modifyIndex: 21 }) }) },
    local: {
      ...usual.local,
      look: { ...look, versionNum, slots, settings: { ...look.settings, maxReplicationSlots: 2 * count } },
    },
    ...{ ledger, savedLedger: ledger },
    memory: { ...usual.memory, lastStatus: status.value },
  });
}
