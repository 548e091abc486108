import { leaderName } from '../../domain/cluster.ts';
import type { DiskState } from '../../domain/disk.ts';
import type { FirstSlots } from '../../domain/local.ts';
import { majorOf } from '../../domain/version.ts';
import { configOf, followedSlots } from '../../view/select.ts';
import { excludedBecause } from '../../view/slots/exclusion.ts';
import { templatesSince } from '../../view/slots/method.ts';
import type { View } from '../../view/view.ts';
import { primaryUrl } from './copy.ts';

/**
 * The slots that a new copy of a server gets before its first start. Only where a file copy is the method, because later it would
 * cost a restart. Null = none, or this was already tried. What is still missing then is copied as usual.
 */
export function slotsBeforeStart(view: View, disk: Extract<DiskState, { kind: 'cluster' }>): FirstSlots | null {
  const { keys } = view.consul;
  const url = primaryUrl(view);
  if (keys === null || url === null || !disk.isCopy || excludedBecause(view) !== null) return null;
  if (view.memory.lead.data.hasTriedSlots || view.failures.has('bring_slots')) return null;
  const version = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.serverVersionNum ?? null;
  const isByFile = configOf(view)?.failoverSlots.method === 'file_copy';
  if (version === null || (majorOf(version) >= templatesSince && !isByFile)) return null;
  const slots = (followedSlots(view) ?? [])
    .filter(({ report }) => report.invalidation === null)
    .map(({ name, report }) => {
      const { database, plugin, made, incarnation } = report;
      return { name, database, plugin, made, incarnation };
    });
  return slots.length === 0 ? null : { primaryUrl: url, slots };
}
