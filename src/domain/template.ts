import { fractionOf } from '../base/backoff.ts';
import { formerSlotName } from './former-names.ts';

/** Every PostgreSQL has this plugin, and a copy of the slot may use another one (FACTS 2). */
export const templatePlugin = 'pgoutput';

/** Slots with such a name are slotkeeper's own: they are never followed, published or offered to a consumer. */
export const templatePrefix = 'slotkeeper_template_';

/**
 * The name of a database's template slot: the prefix and the database's name. If a slot name can't contain that, invalid
 * characters are replaced and a hash makes the name unique.
 */
export function templateName(database: string): string {
  const plain = formerSlotName(database);
  if (plain === database && templatePrefix.length + plain.length <= 63) return templatePrefix + plain;
  const mark = Math.floor(fractionOf(database) * 0x1_0000_0000)
    .toString(16)
    .padStart(8, '0');
  return `${templatePrefix}${plain.slice(0, 63 - templatePrefix.length - mark.length - 1)}_${mark}`;
}

/**
 * The name of a copy that a standby keeps while PostgreSQL's own synchronisation replaces the original. It holds the same WAL and
 * catalog rows for the new slot.
 */
export const walHolderName = 'slotkeeper_anchor';

export function isTemplateName(slot: string): boolean {
  return slot.startsWith(templatePrefix) || slot === walHolderName;
}
