import { sizeText } from '../../base/size.ts';
import { configIn, documentOf } from '../../cluster/config.ts';
import { hasSlotKey } from '../../cluster/slot-keys.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { formatLsn } from '../../domain/lsn.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import { isIgnored } from '../../turn/select.ts';

/** What the configuration `after` does to the slots that it no longer declares. `removed`: the explicit removals. */
export function removalNotices(keys: ClusterKeys, after: DynamicConfig, removed: readonly string[]): readonly string[] {
  const omitted = [...(documentOf(configIn(keys))?.slots.keys() ?? [])].filter(
    (name) => !after.slots.has(name) && !removed.includes(name) && !hasSlotKey(keys, name),
  );
  return [
    ...removed.map((name) => removalNotice(keys, after, name)),
    ...omitted.map(
      (name) =>
        `Slot ${name} will no longer be declared, and may be dropped after a grace period of up to ` +
        `${after.failoverSlots.removalGraceSeconds} s. To remove it now, use --set slots.${name}=null.`,
    ),
  ];
}

function removalNotice(keys: ClusterKeys, after: DynamicConfig, name: string): string {
  const status = keys.status?.value ?? null;
  const report = status?.extras?.logical.get(name);
  const from = status?.slots.get(name);
  const held =
    status === null || from === undefined
      ? '(its position is unknown)'
      : `from ${formatLsn(from)} on (${sizeText(status.optime > from ? status.optime - from : 0n)} of WAL at the last report)`;
  if (report === undefined)
    return `Slot ${name} will be dropped if slotkeeper created it. This discards what it retains ${held}.`;
  const slot = { type: 'logical', name, ...report } as const;
  if (!report.made || isIgnored(after, slot) || matchesFilter(after.failoverSlots.synchronizeSlotNames ?? [], slot)) {
    return (
      `Slot ${name} stays on the primary. Unless failover_slots.synchronize_slot_names selects it, ` +
      `a failover discards its undelivered changes ${held}.`
    );
  }
  return `Slot ${name} will be dropped as soon as it is unused. This discards its undelivered changes ${held}.`;
}
