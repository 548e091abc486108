import { onceForEach } from '../../base/once.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import type { Memory } from '../../turn/view.ts';

/** The newest record of a drop under this name. */
export function lastDropOf({ lastSlotHistory }: Memory, name: string): SlotDrop | undefined {
  return lastDrops(lastSlotHistory).get(name);
}

const lastDrops = onceForEach(
  (history: Memory['lastSlotHistory']): ReadonlyMap<string, SlotDrop> =>
    new Map(history.flatMap(({ drops = [] }) => drops).map((drop) => [drop.slot, drop])),
);

/** The record of the drop of a logical slot that `status` still lists; undefined = there is none. */
export function dropOfPublished(memory: Memory, name: string): SlotDrop | undefined {
  const drop = lastDropOf(memory, name);
  const published = memory.lastStatus?.extras?.logical.get(name);
  return drop?.incarnation === published?.incarnation ? drop : undefined;
}
