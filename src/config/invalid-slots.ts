import { patchConfigDocument, type ConfigDocument } from '../domain/config-document.ts';
import { isMap, valueAt, type Finding } from './field.ts';
import { isMistake } from './problems.ts';

// An error in one slot's entry affects only that slot.

type Path = readonly string[];

const sections: readonly Path[] = [
  ['permanent_replication_slots'],
  ['permanent_slots'],
  ['slots'],
  ['failover_slots', 'slots'],
];

/** The slot entry that a finding is about; null = it is about another setting. */
export function slotEntryOf({ path }: Finding): Path | null {
  const section = sections.find((it) => path.length > it.length && it.every((key, index) => path[index] === key));
  return section === undefined ? null : path.slice(0, section.length + 1);
}

/** The names of the slots whose entries have errors. */
export function invalidSlotNames(findings: readonly Finding[]): ReadonlySet<string> {
  return new Set(findings.filter(isMistake).flatMap((finding) => slotEntryOf(finding)?.at(-1) ?? []));
}

/** Whether the document sets nothing but these slots, and perhaps `pause`. */
export function hasOnlySlots(document: ConfigDocument, names: ReadonlySet<string>): boolean {
  const isSection = (key: string): boolean => sections.some((section) => section.includes(key));
  return Object.entries(document).every(
    ([key, value]) =>
      key === 'pause' || names.has(key) || (isSection(key) && isMap(value) && hasOnlySlots(value, names)),
  );
}

/** The document with the entries that these slots have in `lastGood`. A slot without one there keeps its invalid entry. */
export function withLastGoodSlots(
  document: ConfigDocument,
  lastGood: unknown,
  names: ReadonlySet<string>,
): ConfigDocument {
  return sections.reduce((result, section) => {
    const slots = valueAt(document, section);
    if (!isMap(slots)) return result;
    const entries = Object.entries(slots).map(([name, entry]): [string, unknown] => {
      const earlier = names.has(name) ? valueAt(lastGood, [...section, name]) : undefined;
      return [name, earlier === undefined ? entry : earlier];
    });
    const patch = (value: unknown): ConfigDocument =>
      section.reduceRight((inner, key) => ({ [key]: inner }), value) as ConfigDocument;
    return patchConfigDocument(patchConfigDocument(result, patch(null)), patch(Object.fromEntries(entries)));
  }, document);
}
