import { sizeText } from '../../base/size.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../domain/cluster.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';

export type DatedDrop = SlotDrop & Pick<SlotHistoryEntry, 'timestamp' | 'leader' | 'timeline'>;

/** The recorded drops, oldest first. */
export function dropsOf({ slotHistory }: ClusterKeys): readonly DatedDrop[] {
  return (slotHistory?.value ?? []).flatMap(({ drops = [], timestamp, leader, timeline }) =>
    drops.map((drop) => ({ ...drop, timestamp, leader, timeline })),
  );
}

/** Whether a consumer may have lost changes with the slot. */
export function mayHaveDiscarded({ type, from, to }: SlotDrop): boolean {
  return type === 'logical' && (from === null || to === null || to > from);
}

/** One drop in one sentence. */
export function describeDrop({ slot, type, state, from, to, why }: SlotDrop): string {
  const at = from === null ? '' : ` at ${formatLsn(from)}`;
  const behind = from === null || to === null || to <= from ? '' : `, ${sizeText(to - from)} behind`;
  return `${type} slot ${slot} ${state === 'planned' ? 'is being' : 'was'} dropped${at}${behind}: ${why}`;
}
