import type { DynamicConfig } from '../../domain/config.ts';
import { slotKeysFolder } from '../../domain/slot-key.ts';

/** How to correct the declaration of a slot, or one field of it. `edit-config` does not change a slot that has a key of its own. */
export function correctDeclaration(config: DynamicConfig | null, slot: string, field?: string): string {
  if ((config?.parts?.keyed.get(slot) ?? null) !== null)
    return `correct ${field === undefined ? '' : `${field} in `}the Consul key ${slotKeysFolder}${slot}`;
  return `correct slots.${slot}${field === undefined ? '' : `.${field}`} with \`slotkeeper edit-config\``;
}
