import type { DiskState } from '../../domain/disk.ts';
import type { FirstSlots } from '../../domain/local.ts';
import { primaryUrl } from '../../slots/plan/copy.ts';
import { declaredUnderPatroni } from '../../slots/view/declared-under-patroni.ts';
import { excludedBecause } from '../../slots/view/exclusion.ts';
import { hasMemberSlots } from '../../slots/view/physical-slots.ts';
import { followsRemoteSlots } from '../../slots/view/standby-cluster.ts';
import { configOf, followedSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * The slots that a new copy of a server gets before its first start. Later, a slot whose consumer is away would cost a
 * restart on every version. Null = none, or this was already tried. What is still missing then is copied as usual.
 */
export function slotsBeforeStart(view: View, disk: Extract<DiskState, { kind: 'cluster' }>): FirstSlots | null {
  const url = primaryUrl(view);
  if (url === null || !disk.isCopy || excludedBecause(view) !== null) return null;
  if (view.memory.lead.data.hasTriedSlots || view.failures.has('bring_slots')) return null;
  const isNative = willSynchronise(view);
  const followed = (followedSlots(view) ?? [])
    .filter(({ report }) => report.invalidation === null)
    .map(({ name, report }) => {
      const { database, plugin, made, incarnation } = report;
      return { name, database, plugin, made, incarnation, ...(isNative && report.failover ? { synced: true } : {}) };
    });
  const declared = declaredUnderPatroni(view).map((slot) => ({ ...slot, made: false, incarnation: null }));
  const slots = [...followed, ...declared];
  return slots.length === 0 ? null : { primaryUrl: url, slots };
}

/** Whether PostgreSQL will synchronise failover slots to this standby. Elsewhere nobody could advance or drop a `synced` copy. */
function willSynchronise(view: View): boolean {
  const method = configOf(view)?.failoverSlots.method;
  const isDirect = view.self.tags.replicatefrom === null && !followsRemoteSlots(view);
  return isDirect && hasMemberSlots(view) && (method === 'auto' || method === 'native');
}
