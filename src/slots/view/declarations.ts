// Where the configuration and the server's slots differ. Rules for those exceptions need not visit the other slots.

import { onceForEach, onceForEachPair } from '../../base/once.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { ServerLook } from '../../domain/server.ts';
import { type DeclaredSlot, invalidationOf, type LogicalSlot, type Slot } from '../../domain/slot.ts';
import { findSlot } from '../../turn/select.ts';

export function matchesDeclaration(
  slot: LogicalSlot,
  declared: { type: string; database?: string; plugin?: string },
): boolean {
  return declared.type === 'logical' && declared.database === slot.database && declared.plugin === slot.plugin;
}

/** The declarations whose slot is missing or different, or is logical and invalidated. */
export const unmetDeclarations = onceForEachPair(
  ({ slots }: DynamicConfig, look: ServerLook): ReadonlyMap<string, DeclaredSlot> => {
    const unmet = new Map<string, DeclaredSlot>();
    slots.forEach((declared, name) => {
      const slot = findSlot(look, name);
      const isMet =
        slot?.type === 'logical'
          ? matchesDeclaration(slot, declared) && invalidationOf(slot) === null
          : slot?.type === declared.type;
      if (!isMet) unmet.set(name, declared);
    });
    return unmet;
  },
);

/** The slots that have no declaration of their type. */
export const undeclaredSlots = onceForEachPair(({ slots }: DynamicConfig, look: ServerLook): readonly Slot[] =>
  look.slots.filter(({ name, type }) => slots.get(name)?.type !== type),
);

export const declaredPhysicalNames = onceForEach((config: DynamicConfig | null): readonly string[] =>
  [...(config?.slots ?? [])].filter(([, { type }]) => type === 'physical').map(([name]) => name),
);
